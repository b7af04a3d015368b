export declare class Mentions {
    #private;
    /**
     * @param {import('./context.js').Context} context @param {HTMLTextAreaElement} input
     * @param {(user: string, name: string) => void} onChoose the name was put into the field
     */
    constructor(context: import('./context.js').Context, input: HTMLTextAreaElement, onChoose: (user: string, name: string) => void);
    /** Call it after each input. @param {import('../types.js').Conversation | undefined} conversation */
    onInput(conversation: import('../types.js').Conversation | undefined): void;
    close(): void;
    /** Returns whether the key was for the suggestions. @param {KeyboardEvent} event */
    handleKey({ key, shiftKey }: KeyboardEvent): boolean;
    draw(): false | import("./render.js").VirtualNode;
}
