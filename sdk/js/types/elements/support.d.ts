/** A regular expression with a lookbehind, which as a literal is a syntax error before Safari 16.4. @param {string} source @param {string} [flags] */
export declare function lookbehind(source: string, flags?: string): RegExp;
export declare const isSupported: () => boolean;
/** @type {import('./clients.js').Source} */
export declare const UNSUPPORTED: import('./clients.js').Source;
