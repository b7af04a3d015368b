export declare class Mentions {
    #private;
    /**
     * @param {import('./context.js').Context} context @param {HTMLTextAreaElement} input
     * @param {(user: string, name: string) => void} chosen the name was put into the field
     */
    constructor(context: import('./context.js').Context, input: HTMLTextAreaElement, chosen: (user: string, name: string) => void);
    /** Call it after each input. @param {import('../types.js').Conversation | undefined} conversation */
    typed(conversation: import('../types.js').Conversation | undefined): void;
    close(): void;
    /** Returns whether the key was for the suggestions. @param {KeyboardEvent} event */
    pressed({ key, shiftKey }: KeyboardEvent): boolean;
    draw(): false | import("./render.js").VirtualNode;
}
