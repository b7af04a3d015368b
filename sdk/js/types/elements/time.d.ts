export type Context = import('./context.js').Context;
export type Dated = {
    at_ms: number;
};
/** @param {Dated} a @param {Dated} b */
export declare const sameDay: (a: Dated, b: Dated) => boolean;
/** @param {Context} context @param {Dated} message */
export declare function dayOf({ say, locale }: Context, { at_ms }: Dated): string;
/** @param {Context} context @param {Dated} message */
export declare function timeOf({ locale }: Context, { at_ms }: Dated): string;
/** The time if a message is of today, or else its date. @param {Context} context @param {Dated} message */
export declare function whenOf(context: Context, message: Dated): string;
/** Minutes and seconds. @param {Context} context @param {number} ms */
export declare function durationOf({ locale }: Context, ms: number): string;
/** An interval in words, such as "30 seconds". @param {{ locale: string }} context @param {number} ms */
export declare function intervalOf({ locale }: {
    locale: string;
}, ms: number): string;
