import type { BlockState, InlineState } from '../vendor/markdown-it.js';
/** @param {InlineState} state @param {boolean} silent */
export declare function inlineFormula(state: InlineState, silent: boolean): boolean;
/** Lines from `$$` to `$$`, or from `\[` to `\]`. @param {BlockState} state @param {number} start @param {number} end @param {boolean} silent */
export declare function blockFormula(state: BlockState, start: number, end: number, silent: boolean): boolean;
