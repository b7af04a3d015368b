export type Draft = import('./types.js').Draft;
export type StoredDraft = {
    body?: string;
    /**
     * the `seq` of the message being replied to; not a copy, which would survive a recall
     */
    answered?: number;
    mentions?: [user: string, name: string][];
    /**
     * those whose upload is complete
     */
    files?: import('./types.js').Attachment[];
    /**
     * an edit; once the user has changed the text, with
     * that text and the message's version at that moment
     */
    edit?: {
        seq: number;
        body?: string;
        version?: number;
    };
    /**
     * the message that the user marked as unread
     */
    unreadFrom?: number;
    /**
     * the position's when it was written
     */
    restores?: number;
};
/**
 * @typedef {import('./types.js').Draft} Draft
 * @typedef {object} StoredDraft
 * @property {string} [body]
 * @property {number} [answered] the `seq` of the message being replied to; not a copy, which would survive a recall
 * @property {[user: string, name: string][]} [mentions]
 * @property {import('./types.js').Attachment[]} [files] those whose upload is complete
 * @property {{ seq: number, body?: string, version?: number }} [edit] an edit; once the user has changed the text, with
 *   that text and the message's version at that moment
 * @property {number} [unreadFrom] the message that the user marked as unread
 * @property {number} [restores] the position's when it was written
 */
/** @param {{ conversation?: string, to?: string, thread?: number }} target */
export declare const draftKey: ({ conversation, to, thread }: {
    conversation?: string;
    to?: string;
    thread?: number;
}) => string;
/** The target of a key from `draftKey`; none for an application's own key. @param {string} key @returns {{ conversation?: string, to?: string } | undefined} */
export declare function targetOfKey(key: string): {
    conversation?: string;
    to?: string;
} | undefined;
/** A draft after a restore, when a `seq` may name another message. An edit becomes plain text. @param {StoredDraft} draft @returns {StoredDraft} */
export declare const withoutPlaces: ({ body, edit, mentions, files }: StoredDraft) => StoredDraft;
/** @param {unknown} stored @param {number} now the position's `restores` @returns {StoredDraft | undefined} */
export declare function current(stored: unknown, now: number): StoredDraft | undefined;
/** @param {Draft} [draft] @returns {StoredDraft | undefined} */
export declare function toStored({ body, reply_to, edit }?: Draft): StoredDraft | undefined;
/** @param {StoredDraft} [stored] @returns {Draft | undefined} */
export declare function fromStored({ body, answered, edit }?: StoredDraft): Draft | undefined;
