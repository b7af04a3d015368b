export type Roost = import('../roost.js').Roost;
export type DraftContent = {
    body?: string;
    /**
     * the `seq` of the message being replied to; not a copy, which would survive a recall
     */
    answered?: number;
    mentions?: [user: string, name: string][];
    /**
     * those whose upload is complete
     */
    files?: import('../types.js').Attachment[];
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
};
/** Merges two drafts. @param {DraftContent} first @param {DraftContent} second @returns {DraftContent} */
export declare const mergeDrafts: (first: DraftContent, second: DraftContent) => DraftContent;
export declare class Draft {
    #private;
    loaded: Promise<void>;
    /** @type {DraftContent} */
    value: DraftContent;
    /** Whether an edit or the page's `beforeSend` is being waited for. */
    isBusy: boolean;
    /** The error text to show for this draft. */
    failure: string;
    /** The text from which the edit began. It is not stored, since it would survive a recall. @type {string | undefined} */
    original: string | undefined;
    /** @param {Roost} client @param {import('../roost.js').Target} target @param {number} [thread] */
    static of(client: Roost, { conversation, to }: import('../roost.js').Target, thread?: number): Draft;
    /** @param {Roost} client @param {string} key */
    constructor(client: Roost, key: string);
    /** @param {DraftContent} change */
    set(change: DraftContent): void;
    /** Reloads the draft if another tab has changed or sent it. */
    refresh(): Promise<void>;
}
