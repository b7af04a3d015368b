export type Attachment = import('../types.js').Attachment;
export type Context = import('./context.js').Context;
export type WatchUrl = (show: (url: string | null) => void, thumbnail?: boolean) => () => void;
/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./context.js').Context} Context
 * @typedef {(show: (url: string | null) => void, thumbnail?: boolean) => () => void} WatchUrl follows one file's URL
 */
export declare class AttachmentsView {
    #private;
    /** @param {Context} context */
    constructor(context: Context);
    /** Whether one of its pictures is shown at full size. */
    get isOpen(): boolean;
    /**
     * Returns the attachments' element, which is reused while the message has the same files.
     * @param {import('../types.js').Message} message
     */
    draw({ files, seq }: import('../types.js').Message): HTMLElement | undefined;
    /** Closes the viewer, and stops renewing the signed URLs. */
    close(): void;
}
