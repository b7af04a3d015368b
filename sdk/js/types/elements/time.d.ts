export type Context = import('./context.js').Context;
export type Dated = {
    at_ms: number;
};
/** @param {Dated} one @param {Dated} other */
export declare const sameDay: (one: Dated, other: Dated) => boolean;
/** @param {Context} context @param {Dated} message */
export declare function dayOf({ say, tag }: Context, { at_ms }: Dated): string;
/** @param {Context} context @param {Dated} message */
export declare function timeOf({ tag }: Context, { at_ms }: Dated): string;
/** The time if a message is of today, or else its date. @param {Context} context @param {Dated} message */
export declare function whenOf(context: Context, message: Dated): string;
/** Minutes and seconds. @param {Context} context @param {number} ms */
export declare function durationOf({ tag }: Context, ms: number): string;
