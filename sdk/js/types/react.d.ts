import { Roost } from './roost.js';
export type Events = import('./roost.js').Events;
export type Filter = import('./roost.js').Filter;
export type Options = import('./roost.js').Options;
export type Target = import('./roost.js').Target;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type ProviderProps = import('./types.js').Optional<Options & {
    client: Roost | null;
    children: import('react').ReactNode;
}>;
export type Failure = import('./types.js').Status['error'];
export type HistoryState = {
    /**
     * oldest first, with pending sends last
     */
    messages: Message[];
    /**
     * none before the first message to somebody
     */
    conversation: Conversation | undefined;
    /**
     * it is not known yet whether there are messages
     */
    loading: boolean;
    /**
     * why messages could not be loaded
     */
    error: Failure;
    /**
     * there are older messages
     */
    more: boolean;
    /**
     * there are newer ones; only with `around`
     */
    moreNewer: boolean;
};
export type HistoryActions = {
    older: (limit?: number) => Promise<void>;
    newer: (limit?: number) => Promise<void>;
    /**
     *   sends to this conversation, or to this thread
     */
    send: (message: string | import('./roost.js').NewMessage) => Promise<Message>;
    /**
     * call it at each key
     */
    typing: () => void;
    /**
     * marks the loaded messages as read
     */
    read: () => Promise<void>;
};
/**
 * Gives the hooks below it a client. Pass your own as `client`, or the options of `new Roost` for one that the provider
 * opens and closes. That one is replaced when `nodes`, `user`, `device`, `kind`, `name` or a string `token` changes.
 * @param {ProviderProps} props
 * @returns {import('react').ReactElement}
 */
export declare function RoostProvider({ client, children, ...options }: ProviderProps): import('react').ReactElement;
/** The provider's client. One that the provider opens is `undefined` on a server, in the first render, and without a token. */
export declare function useRoost(): Roost | undefined;
/** The provider's client for `<Chat>`, which also works without a provider. @returns {Roost | undefined} */
export declare function useOptionalRoost(): Roost | undefined;
/** The state of the connection. @returns {import('./types.js').Status} */
export declare function useStatus(): import('./types.js').Status;
/** The user's conversations, by latest activity. @param {Filter} [filter] @returns {Conversation[]} */
export declare function useConversations(filter?: Filter): Conversation[];
/** How many messages the user has not read. @param {import('./roost.js').BadgeFilter} [filter] @returns {number} */
export declare function useUnread(filter?: import('./roost.js').BadgeFilter): number;
/**
 * The user's conversations, with whether an empty list is still loading or has failed.
 * @param {Filter} [filter] @returns {{ conversations: Conversation[], loading: boolean, error: Failure }}
 */
export declare function useConversationList(filter?: Filter): {
    conversations: Conversation[];
    loading: boolean;
    error: Failure;
};
/** A user's name, picture and data; empty until a node has answered. @param {string | null | undefined} user @returns {import('./types.js').Profile} */
export declare function useProfile(user: string | null | undefined): import('./types.js').Profile;
export declare function usePresence(user: string | null | undefined): boolean | undefined;
export declare function usePresence(users: string[]): Record<string, boolean>;
/**
 * A conversation's messages, with actions to page, send, signal typing and mark as read.
 * @param {Target | string | null | undefined} target a string is a conversation's ID; without one there are no messages
 * @param {import('./excerpt.js').Part} [part] the messages `around` a `seq`, or the replies in its `thread`
 * @returns {HistoryState & HistoryActions}
 */
export declare function useHistory(target: Target | string | null | undefined, { around, thread }?: import('./excerpt.js').Part): HistoryState & HistoryActions;
/**
 * A file's signed URL, renewed before it expires: `undefined` until there is one, `null` if the user cannot read the file.
 * @param {import('./types.js').FileRef | null | undefined} file
 * @param {{ thumbnail?: boolean | undefined }} [options]
 * @returns {string | null | undefined}
 */
export declare function useFileUrl(file: import('./types.js').FileRef | null | undefined, { thumbnail }?: {
    thumbnail?: boolean | undefined;
}): string | null | undefined;
/**
 * Calls the newest `listener` for each of the client's events, as `roost.on` does.
 * @template {keyof Events} Name
 * @param {Name} name
 * @param {(event: Events[Name]) => void} listener
 */
export declare function useRoostEvent<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void): void;
