export type Changes = import('./types.js').Changes;
export type Outgoing = import('./types.js').Outgoing;
/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 */
export declare class Intake {
    #private;
    /** @param {import('./device.js').Device} device @param {(changes: Changes) => void} tell passes changes to all tabs */
    constructor(device: import('./device.js').Device, tell: (changes: Changes) => void);
    /** Settles when the entries so far are in the state. */
    get settled(): Promise<[unknown, unknown]>;
    /**
     * Entries keep the order of the calls, however long their files take to copy. Resolves with whether the store has it.
     * @param {Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>} message @param {unknown[]} [given] its files, if one is local
     * @param {() => Promise<object>} [condition] further `fields` of an edit, which depend on the entries before it
     * @returns {Promise<boolean>}
     */
    enqueue(message: Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>, given?: unknown[], condition?: () => Promise<object>): Promise<boolean>;
    /** In the leading tab, first finds the entries before a new one. Resolves with `false` if it was found itself. @param {Outgoing} entry */
    admit({ place }: Outgoing): Promise<boolean>;
    /** In the leading tab, takes up the stored entries that it has not heard of. */
    find(before?: number): Promise<void>;
    /** Follows the changes of all tabs. @param {Changes} changes */
    note({ outbox }: Changes): void;
    /** Begins again with another store. */
    reset(): void;
}
