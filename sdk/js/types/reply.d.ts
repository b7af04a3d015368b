export type Data = Record<string, string>;
export type Source = {
    title: string;
    url?: string;
    text?: string;
};
export type Update = {
    /**
     * what its writer is doing; an empty string removes it, and so does the reply's end
     */
    status?: string;
    sources?: Source[];
    /**
     * entries to add or replace
     */
    data?: Data;
};
/**
 * @typedef {Record<string, string>} Data
 * @typedef {{ title: string, url?: string, text?: string }} Source what a reply cites; `text` is an excerpt
 * @typedef {object} Update changes a reply while it streams. Omitted fields stay
 * @property {string} [status] what its writer is doing; an empty string removes it, and so does the reply's end
 * @property {Source[]} [sources]
 * @property {Data} [data] entries to add or replace
 */
/** The reaction that asks a bot to write its reply again. */
export declare const REGENERATE = "\uD83D\uDD04";
export declare const STATUS = "roost.status";
export declare const SOURCES = "roost.sources";
export declare const REGENERABLE = "roost.regenerate";
/** @param {Data | undefined} data @param {string[]} names @returns {Data} */
export declare const without: (data: Data | undefined, ...names: string[]) => Data;
/** The data of a forwarded copy, which no bot writes. @param {Data} [data] */
export declare const forwarded: (data?: Data) => Data | undefined;
/** The data that a reply starts with. @param {{ data?: Data, regenerate?: boolean }} options */
export declare const firstData: ({ data, regenerate }: {
    data?: Data;
    regenerate?: boolean;
}) => Data | undefined;
/**
 * A reply's data after an update. A status or sources that do not fit are left out with a warning.
 * @param {Data} before @param {Update} update @param {(text: string) => Uint8Array} encode @returns {Data}
 */
export declare function updated(before: Data, update: Update, encode: (text: string) => Uint8Array): Data;
