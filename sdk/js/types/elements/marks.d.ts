export type Range = import('../search.js').SearchRange;
/**
 * The part of a text around its first match, with ellipses where it is cut.
 * @param {string} text
 * @param {Range[]} ranges
 * @param {number} contextWidth the amount of context before the first match, in widths of a Latin letter
 * @returns {(string | HTMLElement)[]} children for `el`
 */
export declare function marked(text: string, ranges: Range[], contextWidth: number): (string | HTMLElement)[];
/**
 * Like `marked`, for a body that is shown without its markup. If that would hide a match, as in a link's address, the
 * body is shown as it was written.
 * @param {string} plain @param {string} body @param {Range[]} ranges in `body` @param {number} contextWidth
 */
export declare function markedPlain(plain: string, body: string, ranges: Range[], contextWidth: number): (string | HTMLElement)[];
/**
 * Like `marked`, for a file name. Invisible characters are replaced, so that they cannot disguise the extension.
 * @param {{ name: string }} file @param {Range[]} ranges @param {number} contextWidth
 */
export declare const markedName: ({ name }: {
    name: string;
}, ranges: Range[], contextWidth: number) => (string | HTMLElement)[];
