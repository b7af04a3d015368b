import { Sync } from './sync.js';
export type Changes = import('./types.js').Changes;
export type Means = {
    storage: import('./storage.js').Storage;
    tabs: import('./tabs.js').Tabs;
    /**
     * passes changes to all tabs
     */
    tell: (changes: Changes) => void;
    /**
     * closes the client
     */
    end: (error: Error) => void;
};
export declare class Leader {
    #private;
    sync: Sync;
    /**
     * @param {import('./device.js').Device} device @param {Means} means @param {number} term
     * @param {Promise<unknown>} loaded settles when the state has what the last leader has stored
     */
    constructor(device: import('./device.js').Device, means: Means, term: number, loaded: Promise<unknown>);
    /** Resolves when it writes no more. */
    stop(): Promise<[unknown, unknown]>;
    /** What tabs ask of it. @param {string} what @param {any} input @returns {Promise<any>} */
    serve(what: string, input: any): Promise<any>;
    /** Follows the changes of all tabs, after the state has. @param {Changes} changes */
    changed(changes: Changes): void;
    /** Commits the backlog now, after making room if necessary. Never rejects. */
    revive(): Promise<void> | undefined;
    /** Resolves with whether the store has everything. */
    flush(): Promise<boolean>;
}
