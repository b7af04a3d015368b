export type Content = import('./render.js').Content;
export type Mention = {
    name: string;
    isMe?: boolean;
};
/**
 * Renders a link, followed by its host unless the text already shows the real address. An unsafe link becomes plain
 * text.
 * @param {string} address @param {Content[]} children
 */
export declare function link(address: string, children: Content[]): import("./render.js").VirtualNode;
/** Splits a text so that every odd piece is one of these names after an `@`. @param {string} text @param {string[]} names */
export declare function splitMentions(text: string, names: string[]): string[];
/** @param {string} text @param {Mention[]} mentions @returns {Content[]} */
export declare function linkify(text: string, mentions: Mention[]): Content[];
