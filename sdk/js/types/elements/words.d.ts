import { en } from './words-en.js';
export type Key = keyof typeof en;
export type Values = Record<string, string | number>;
export type Say = (key: Key, values?: Values) => string;
export type Labels = {
    [key in Key]?: string | ((values: Values) => string) | undefined;
};
/** A valid locale. One without a region takes the browser's, so that `en` has 24 hours in Britain. @param {string} wanted */
export declare function localeFor(wanted: string): string;
/** The language of the labels. @param {string} locale @param {Labels | undefined} labels */
export declare const languageOf: (locale: string, labels: Labels | undefined) => string;
/** @param {string} locale @param {Labels | undefined} labels @param {Key} key @param {Values} [values] */
export declare function translate(locale: string, labels: Labels | undefined, key: Key, values?: Values): string;
