/** The operations whose responses are stored or shown, and which report a mark if asked. */
export declare const MARKED: string[];
export declare class Marks {
    #private;
    /** @param {import('./types.js').Position | undefined} position @param {{ restored?: boolean }} answer @param {string} [mark] */
    connected(position: import('./types.js').Position | undefined, { restored }: {
        restored?: boolean;
    }, mark?: string): void;
    disconnected(): void;
    /** @param {{ mark?: string }} push */
    pushed({ mark }: {
        mark?: string;
    }): void;
    /** @param {{ mark?: string, applied?: number }} response to one of `MARKED` */
    read: ({ mark, applied }: {
        mark?: string;
        applied?: number;
    }) => void;
    /** Whether something was read that the stored marks do not cover. @param {import('./state.js').State} state */
    isAhead({ position }: import('./state.js').State): boolean;
    /** Adds the newest marks to a transaction. @param {import('./types.js').Changes} changes @param {import('./state.js').State} state */
    stamp(changes: import('./types.js').Changes, state: import('./state.js').State): import("./types.js").Changes;
}
