import type { SendOptions, Target } from '../roost.js';
import type { Attachment, Conversation, Message } from '../types.js';
import type { Labels } from './words.js';
export interface Person {
    user: string;
    /** Shown if the user's profile has no name. */
    name?: string | undefined;
    kind?: 'guest' | 'bot' | undefined;
}
/** A message that the user has written. A file that is still being uploaded has an empty `id`. */
export type Outgoing = Target & Omit<SendOptions, 'files'> & {
    body: string;
    files: Attachment[];
};
export interface MessageAction {
    label: string;
    /** A failure is shown to the user. */
    run: (message: Message) => unknown;
}
export interface HeaderSubject {
    title: string;
    /** Undefined for a direct conversation before its first message. */
    conversation: Conversation | undefined;
    /** The other user of a direct conversation. */
    user: string | undefined;
}
export interface AvatarSubject {
    /** The user's or conversation's ID. */
    id: string;
    kind: 'user' | 'conversation';
    title: string;
    /** The URL of the uploaded picture; empty if there is none. */
    url: string;
}
export interface RowSubject {
    conversation: Conversation;
    title: string;
    /** The newest message, as one line. */
    preview: string;
    unread: number;
    selected: boolean;
}
export interface CodeSubject {
    code: string;
    /** The first word after a code block's fence, which may be empty; `math` for a formula. */
    language: string;
    /** Whether it is a formula inside a line. */
    inline: boolean;
}
/**
 * Returns custom content, or nothing for the default. A string is shown as text. `previous` is the node last returned
 * for the same slot, which the renderer may update and return. `signal` aborts when the slot is removed.
 */
export type Renderer<Subject> = (subject: Subject, place: {
    previous: Node | undefined;
    signal: AbortSignal;
}) => Node | string | false | null | undefined;
type Verdict = Outgoing | boolean | null | void;
export interface Extensions {
    /** Names users whose profile has no name. */
    names?: ((user: string) => string | undefined) | undefined;
    labels?: Labels | undefined;
    /** Finds people by name. With `conversation` it is for a mention, and should return only members. */
    findPeople?: ((text: string, options: {
        conversation?: string;
        signal: AbortSignal;
    }) => Person[] | Promise<Person[]>) | undefined;
    renderAvatar?: Renderer<AvatarSubject> | undefined;
    renderHeader?: Renderer<HeaderSubject> | undefined;
    renderMessage?: Renderer<Message> | undefined;
    /** Highlights a Markdown code block, or typesets a formula. Without it, formulas are not recognized. */
    renderCode?: Renderer<CodeSubject> | undefined;
    renderRow?: Renderer<RowSubject> | undefined;
    /** Whether the list shows a conversation. */
    filter?: ((conversation: Conversation) => unknown) | undefined;
    /** More entries for a message's menu. */
    messageActions?: ((message: Message) => MessageAction[] | undefined) | undefined;
    /** The address of a conversation, thread or message. With it, menus offer "Copy link". */
    linkOf?: ((place: {
        conversation: string;
        thread?: number;
        seq?: number;
    }) => string) | undefined;
    /** Returns the message to send. `false`, `null` or an error cancels, and leaves the text in the field. */
    beforeSend?: ((message: Outgoing) => Verdict | Promise<Verdict>) | undefined;
    /** The reactions to choose from. The first five appear in a message's action bar. */
    reactions?: string[] | undefined;
}
export {};
