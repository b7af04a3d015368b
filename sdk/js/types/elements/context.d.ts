import { Outlets } from './outlets.js';
import { Overdue } from './overdue.js';
export type Conversation = import('../types.js').Conversation;
export declare class Context {
    #private;
    host: import("./host.js").Host;
    client: import("../roost.js").Roost;
    /** Whether it shows a conversation to somebody who is not a member. */
    isObserving: boolean;
    outlets: Outlets;
    /** @type {Map<string, string>} */
    foundNames: Map<string, string>;
    searchable: import("../live.js").Live<boolean>;
    overdue: Overdue;
    isClosed: boolean;
    /** The guests and bots among those whom the page's `findPeople` gave. @type {Map<string, 'guest' | 'bot'>} */
    foundKinds: Map<string, 'guest' | 'bot'>;
    /** The content of the latest uploads, by file ID, to show until they are sent. @type {Map<string, Blob>} */
    uploaded: Map<string, Blob>;
    /** @param {import('./host.js').Host} host @param {import('../roost.js').Roost} client */
    constructor(host: import('./host.js').Host, client: import('../roost.js').Roost);
    /**
     * Waits briefly for a write in the outbox. A later failure goes to `onLateFailure`.
     * @param {Promise<void>} write @param {(error: unknown) => void} [onLateFailure]
     */
    awaitQueued(write: Promise<void>, onLateFailure?: (error: unknown) => void): Promise<void>;
    /**
     * Waits briefly for a connection, and fails without one. A request that the outbox does not keep needs it first: it
     * could not be cancelled while it waits, and a reload would lose it unnoticed.
     */
    connected(): Promise<void>;
    /** Makes a request if the client is `connected`. @template T @param {() => Promise<T>} request */
    online: <T>(request: () => Promise<T>) => Promise<T>;
    /** Set if the cluster is a site, where much needs the hub. An observer does not know. */
    get site(): import("../types.js").Site | undefined;
    /** The locale, for dates and numbers. */
    get locale(): string;
    /** Whether what the user types is sent as Markdown. */
    get writesMarkdown(): boolean;
    get headingLevel(): number;
    /** Returns a translated label. @type {import('./words.js').Say} */
    say: import('./words.js').Say;
    /** The user-facing text for an error. @param {unknown} error */
    errorText(error: unknown): string;
    /** Schedules a redraw. Calls before the next microtask are coalesced. */
    changed: () => void;
    /**
     * Calls `draw` now, and on each redraw until the element leaves the document.
     * @param {Element} element @param {() => void} draw
     */
    keepDrawn(element: Element, draw: () => void): void;
    /** Registers cleanup functions, which run when the view closes. @param {(() => void)[]} stops */
    onClose(...stops: (() => void)[]): void;
    /** The profile's name, or the application's name for the user, or the ID. @param {string} user */
    bareNameOf: (user: string) => string;
    /** Whether a user is a guest or a bot. @param {string} user */
    kindOf: (user: string) => "bot" | "guest" | undefined;
    /** A user's name for a sentence, with the mark of a guest or bot. @param {string} user */
    nameOf: (user: string) => string;
    /** A user's ID if another known user has a name that looks the same, and otherwise nothing. @param {string | undefined} user */
    namesakeId(user: string | undefined): string;
    /** The ID that a list of people shows under a user's name, if any. @param {string} user */
    listedId: (user: string) => string;
    /** A user's name, after its ID if it has a namesake: a long name is cut off. @param {string} user */
    distinctNameOf: (user: string) => string;
    /** The URL of a user's picture; empty for none. @param {string} user */
    pictureOf(user: string): string;
    /** @param {string} id @returns {import('./extensions.js').AvatarSubject} */
    personOf(id: string): import('./extensions.js').AvatarSubject;
    /** The conversations that the list shows. @param {(row: Conversation) => boolean} [isOpen] an open one is listed also while it is empty */
    listed(isOpen?: (row: Conversation) => boolean): import("../types.js").Conversation[];
    /** What opens a row of `listed`. @param {import('./stand-ins.js').Row} row @returns {import('../roost.js').Target} */
    targetOf: (row: import('./stand-ins.js').Row) => import('../roost.js').Target;
    /** One of the user's conversations, also if it is hidden from the list. @param {string} id */
    rowOf(id: string): import("../types.js").Conversation | undefined;
    /**
     * A conversation's title and avatar.
     * @param {Conversation | undefined} row @param {string} [other] the other user, if there is no row yet
     * @returns {import('./extensions.js').AvatarSubject}
     */
    subjectOf(row: Conversation | undefined, other?: string): import('./extensions.js').AvatarSubject;
    /** @param {string} title @param {Node} content @param {{ wide?: boolean }} [options] */
    dialog(title: string, content: Node, options?: {
        wide?: boolean;
    }): HTMLDialogElement;
    /** Shows a failure in a dialog that was closed while its request ran. @param {HTMLDialogElement} dialog */
    reopen(dialog: HTMLDialogElement): void;
    /**
     * Opens a dialog that is redrawn with the view.
     * @param {string} title
     * @param {(attempt: (action: Promise<unknown>) => void) => import('./render.js').Content[] | undefined} draw returning `undefined` closes the dialog; `attempt` shows an action's failure
     * @param {(() => void)[]} [stops] called when it closes
     * @returns {HTMLDialogElement}
     */
    liveDialog(title: string, draw: (attempt: (action: Promise<unknown>) => void) => import('./render.js').Content[] | undefined, stops?: (() => void)[]): HTMLDialogElement;
    close(): void;
}
