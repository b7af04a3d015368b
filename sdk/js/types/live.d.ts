/**
 * `value` is replaced, never changed in place, so that `!==` tells whether anything is new.
 * @template T
 */
export declare class Live<T> {
    #private;
    /** The newest value. */
    value: T;
    /** @param {T} value */
    constructor(value: T);
    /**
     * Calls `listener` with the value now and after each change, until the function that it returns
     * is called.
     * @param {(value: T) => void} listener
     * @returns {() => void}
     */
    subscribe: (listener: (value: T) => void) => () => void;
    /** For the SDK: whether it has a listener. */
    get isObserved(): boolean;
    /** For the SDK: takes the next value. @param {T} value */
    set(value: T): void;
}
/**
 * Calls a listener. Its mistakes are reported as its own, and stop nothing here.
 * @template T
 * @param {(value: T) => void} listener
 * @param {T} value
 */
export declare function tell<T>(listener: (value: T) => void, value: T): void;
