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
 * A live value that is costly to build. Without a listener, it is built only when it is read.
 * @template T
 * @extends {Live<T>}
 */
export declare class Derived<T> extends Live<T> {
    /** For the SDK: what it is built from has changed. */
    invalidate: () => void;
    /** @param {T} value the first one @param {() => T} build */
    constructor(value: T, build: () => T);
}
/**
 * Calls a listener. Its mistakes are reported as its own, and stop nothing here.
 * @template T
 * @param {(value: T) => void} listener
 * @param {T} value
 */
export declare function tell<T>(listener: (value: T) => void, value: T): void;
