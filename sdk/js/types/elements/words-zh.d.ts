/** @type {typeof import('./words-en.js').en} */
export declare const zh: typeof import('./words-en.js').en;
