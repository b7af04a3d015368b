export type Attachment = import('../types.js').Attachment;
export type Draft = import('./draft.js').Draft;
export type Say = import('./words.js').Say;
export type Upload = {
    file: File;
    /**
     * as it is sent
     */
    content: Promise<File>;
    options: {
        client_id: string;
        duration_ms?: number;
    };
    position: number;
    aborter: AbortController;
    done?: Promise<void>;
    progress?: number;
    isRetrying?: boolean;
};
export type Pending = {
    uploads: Set<Upload>;
    problems: ((say: Say) => string)[];
};
export declare class Tray {
    #private;
    /** @param {import('./context.js').Context} context @param {() => void} moveFocus moves the focus away from a row that is being removed */
    constructor(context: import('./context.js').Context, moveFocus: () => void);
    /** @param {Draft} draft */
    count(draft: Draft): number;
    /** Cancels the uploads of all conversations. */
    close(): void;
    /** Whether `more` additional files fit. If not, shows an error. @param {Draft} draft @param {number} more */
    hasRoom(draft: Draft, more: number): boolean;
    /** @param {Draft} draft @param {File[]} files */
    add(draft: Draft, files: File[]): void;
    /** The draft's files in their order, as `send` takes them. @param {Draft} draft @returns {Promise<Attachment[]>} */
    files(draft: Draft): Promise<Attachment[]>;
    /** Leaves the unfinished uploads to the outbox. @param {Draft} draft */
    release(draft: Draft): void;
    /** @param {Draft} draft @param {File} file @param {number} [duration_ms] of a voice message */
    upload(draft: Draft, file: File, duration_ms?: number): void;
    /** @param {Draft} draft */
    draw(draft: Draft): import("./render.js").VirtualNode;
}
