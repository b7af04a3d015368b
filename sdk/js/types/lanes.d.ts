export type Outgoing = import('./types.js').Outgoing;
export type Target = import('./state.js').Target;
export type Address = {
    conversation: string;
    to: string;
    groups: Groups;
};
/**
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./state.js').Target} Target
 * @typedef {{ conversation: string, to: string, groups: Groups }} Address the entries with the same `conversation` and `to`
 */
/** @param {Outgoing} entry */
export declare const withdraws: ({ operation }: Outgoing) => boolean;
/** @param {Outgoing} a @param {Outgoing} b */
export declare const byPlace: (a: Outgoing, b: Outgoing) => number;
/** Entries in the order of their places. Adding the last one and removing the first one move no others. */
declare class Queue {
    #private;
    /** @type {Outgoing[]} */
    entries: Outgoing[];
    /** The entries before this index have been removed. */
    start: number;
    /** @param {Outgoing} entry */
    put(entry: Outgoing): void;
    /** @param {Outgoing} entry one that it has */
    remove(entry: Outgoing): void;
}
/** Queues by name. None is empty. */
declare class Groups {
    /** @type {Map<string, Queue>} */
    queues: Map<string, Queue>;
    /** @param {(entry: Outgoing) => string[]} namesOf @param {Outgoing} [old] @param {Outgoing} [entry] */
    replace(namesOf: (entry: Outgoing) => string[], old?: Outgoing, entry?: Outgoing): void;
    /** @param {string} name */
    all(name: string): import("./types.js").Outgoing[];
}
/** The entries of one lane, by the names of `groupsInLane`. It is valid until the next change. */
declare class Lane {
    #private;
    addresses: Address[];
    /** @param {Address[]} addresses */
    constructor(addresses: Address[]);
    /** @param {string[]} names */
    all(...names: string[]): import("./types.js").Outgoing[];
    /** @param {string[]} names @returns {Outgoing | undefined} */
    first(...names: string[]): Outgoing | undefined;
    /** @param {string[]} names @returns {Outgoing | undefined} */
    last(...names: string[]): Outgoing | undefined;
}
export declare class Lanes {
    #private;
    /** Each of these sets receives the address of every entry that changes. @type {Set<Set<Target>>} */
    watchers: Set<Set<Target>>;
    /** How many entries have neither an answer nor an error. */
    waiting: number;
    /** @param {import('./state.js').State} state */
    constructor(state: import('./state.js').State);
    /** The entries of all lanes in one of `groupsOverall`. @param {string} name */
    all(name: string): import("./types.js").Outgoing[];
    /** The lane that a target is in now. @param {Target} target */
    of(target: Target): Lane;
    /** Adds, replaces or removes the entry of one place. @param {Outgoing | undefined} old @param {Outgoing} [entry] */
    replace(old: Outgoing | undefined, entry?: Outgoing): void;
    /** Tells the watchers that a lane has changed. @param {Target} target */
    touch(target: Target): void;
}
export {};
