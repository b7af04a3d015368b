export type Context = import('./context.js').Context;
export type Place = import('../roost.js').Place;
/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../roost.js').Place} Place
 */
/** @param {Context} context @param {Place} message */
export declare function openReactions(context: Context, { conversation, seq }: Place): void;
/** @param {Context} context @param {Place} message */
export declare function openReaders(context: Context, message: Place): void;
