export type Message = import('../types.js').Message;
export type Drafts = Map<string, {
    body: string;
    answered?: number;
}>;
export type Actions = {
    send: (message: {
        body: string;
        reply_to?: number;
        files: import('../types.js').Attachment[];
    }) => void;
    edit: (message: Message, body: string) => void;
    typing: () => void;
    /**
     * Escape was pressed with nothing to cancel; returns whether that did something
     */
    leave: () => boolean;
    /**
     * the newest message that the user may edit
     */
    lastOwn: () => Message | undefined;
    /**
     * a message as it is now: `null` if it is gone, `undefined` until it is read
     */
    find: (seq: number) => Message | null | undefined;
};
/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {Map<string, { body: string, answered?: number }>} Drafts what was written but not sent, by conversation and thread
 * @typedef {object} Actions
 * @property {(message: { body: string, reply_to?: number, files: import('../types.js').Attachment[] }) => void} send
 * @property {(message: Message, body: string) => void} edit
 * @property {() => void} typing
 * @property {() => boolean} leave Escape was pressed with nothing to cancel; returns whether that did something
 * @property {() => Message | undefined} lastOwn the newest message that the user may edit
 * @property {(seq: number) => Message | null | undefined} find a message as it is now: `null` if it is gone, `undefined` until it is read
 */
export declare class Composer {
    #private;
    element: HTMLFormElement;
    input: HTMLTextAreaElement;
    /** @param {import('./context.js').Context} context @param {Drafts} drafts @param {Actions} actions */
    constructor(context: import('./context.js').Context, drafts: Drafts, actions: Actions);
    /** Keeps the present draft, and shows another. @param {string} key */
    open(key: string): void;
    close(): void;
    /** @param {string} placeholder @param {string} name of the field, for screen readers */
    draw(placeholder: string, name: string): void;
    /** Puts a message into the field, or takes it out. @param {Message} [message] */
    edit(message?: Message): void;
    /** The next message answers this one, or none. @param {Message} [message] */
    answer(message?: Message): void;
    /** Adds files to the next message. @param {File[]} files */
    attach(files: File[]): void;
    /** Makes the field as high as its text, up to a limit that the style sheet sets. */
    fit(): void;
}
