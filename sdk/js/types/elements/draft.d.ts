export type Roost = import('../roost.js').Roost;
export type DraftContent = import('../drafts.js').StoredDraft;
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
