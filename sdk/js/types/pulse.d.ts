/** How long a sign of life may take at least, in milliseconds. */
export declare const PATIENCE = 800;
export declare class Pulse {
    #private;
    patience: number;
    /** Added to `patience`, on the next connection too. */
    extra: number;
    /**
     * @param {number} now in milliseconds, as all times here
     * @param {number} patience how long the first answer may take
     */
    constructor(now: number, patience: number);
    /** Anything came. @param {number} now */
    heard(now: number): void;
    /** `connect` was answered. @param {number} now */
    connected(now: number): void;
    /** The node owes nothing that a new connection would ask for again. @param {number} now */
    relax(now: number): void;
    /** An answer took so long. Far nodes get more time, and none keeps what one slow moment gave it. @param {number} took */
    answered(took: number): void;
    /**
     * What to do now.
     * @param {number} now
     * @param {number} asked when the oldest open request was sent; `Infinity` for none
     * @param {number} [bytes] of the longest open request, which a ping may wait behind
     * @returns {'ping' | 'dead' | 'wait'}
     */
    look(now: number, asked: number, bytes?: number): 'ping' | 'dead' | 'wait';
    /** In how many milliseconds to look again. @param {boolean} waiting whether an answer is awaited */
    next(waiting: boolean): number;
}
