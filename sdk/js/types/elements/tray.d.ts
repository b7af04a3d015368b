export type Attachment = import('../types.js').Attachment;
export type Draft = import('./draft.js').Draft;
export type Say = import('./words.js').Say;
export type Upload = {
    file: File;
    turn: number;
    aborter: AbortController;
    progress?: number;
    waits?: boolean;
    retry?: () => void;
};
export type Pending = {
    uploads: Set<Upload>;
    problems: ((say: Say) => string)[];
};
export declare class Tray {
    #private;
    /** @param {import('./context.js').Context} context @param {() => void} leave takes the focus from a row that goes */
    constructor(context: import('./context.js').Context, leave: () => void);
    /** @param {Draft} draft */
    count(draft: Draft): number;
    /** Cancels the uploads of all conversations. */
    close(): void;
    /** Whether so many more files fit. If not, it says so. @param {Draft} draft @param {number} more */
    hasRoom(draft: Draft, more: number): boolean;
    /** @param {Draft} draft @param {File[]} files */
    add(draft: Draft, files: File[]): void;
    /** Whether all files are uploaded. If not, it says so. @param {Draft} draft */
    isReady(draft: Draft): boolean;
    /** Resolves with whether the file is in the draft. @param {Draft} draft @param {File} file @param {number} [duration_ms] of a voice message */
    upload(draft: Draft, file: File, duration_ms?: number): Promise<boolean>;
    /** @param {Draft} draft */
    draw(draft: Draft): import("./render.js").Description;
}
