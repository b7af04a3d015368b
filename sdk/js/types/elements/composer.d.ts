export type Message = import('../types.js').Message;
export type Draft = import('./draft.js').Draft;
export type Outgoing = import('./extensions.js').Outgoing;
export type Actions = {
    row: () => import('../types.js').Conversation | undefined;
    /**
     * resolves once the outbox has it; `isOpen` unless the user has left its conversation
     */
    send: (message: Outgoing, isOpen: boolean) => Promise<unknown>;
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
export type Destination = {
    draft: Draft;
    address: import('../roost.js').Target & {
        thread?: number;
    };
};
/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./draft.js').Draft} Draft
 * @typedef {import('./extensions.js').Outgoing} Outgoing
 * @typedef {object} Actions
 * @property {() => import('../types.js').Conversation | undefined} row
 * @property {(message: Outgoing, isOpen: boolean) => Promise<unknown>} send resolves once the outbox has it; `isOpen` unless the user has left its conversation
 * @property {() => boolean} leave Escape was pressed with nothing to cancel; returns whether that did something
 * @property {() => Message | undefined} lastOwn the newest message that the user may edit
 * @property {(seq: number) => Message | null | undefined} find a message as it is now: `null` if it is gone, `undefined` until it is read
 * @typedef {{ draft: Draft, address: import('../roost.js').Target & { thread?: number } }} Destination
 */
export declare class Composer {
    #private;
    input: HTMLTextAreaElement;
    element: HTMLFormElement;
    /** @param {import('./context.js').Context} context @param {Actions} actions */
    constructor(context: import('./context.js').Context, actions: Actions);
    get isEditing(): boolean;
    /**
     * Switches to another draft, or none. A running recording stops, and is attached to the previous draft.
     * @param {Destination} [destination]
     */
    open(destination?: Destination): void;
    close(): void;
    /** @param {string} placeholder @param {string} name of the field, for screen readers */
    draw(placeholder: string, name: string): void;
    /** Starts editing a message. The draft's own text is kept for later. @param {Message} [message] */
    edit(message?: Message): void;
    /** Makes the next message a reply to this one. @param {Message} message */
    replyTo({ seq }: Message): void;
    /** Adds a refused message to the draft. Resolves with whether it did. @param {Message} message */
    restore(message: Message): Promise<boolean>;
    /** Adds files to the next message. @param {File[]} files */
    attach(files: File[]): void;
    /** Turns the microphone off, and attaches what was recorded. */
    stopRecording(): void;
    /** Makes the field as high as its text, up to a limit that the style sheet sets. */
    fitHeight(): void;
}
