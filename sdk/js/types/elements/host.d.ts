import { Context } from './context.js';
export type Problem = import('./clients.js').Problem;
export type Source = import('./clients.js').Source;
export type Extensions = import('./extensions.js').Extensions;
export type View = {
    element: HTMLElement;
    context: Context;
    draw: () => void;
    close: () => void;
    focus: () => void;
    /**
     * called after the element moves in the DOM
     */
    moved?: () => void;
};
export declare class Host {
    #private;
    element: HTMLElement;
    /** The paired element's host: a chat's conversation list, or a list's chat. @type {Host | undefined} */
    partner: Host | undefined;
    /** @type {View | undefined} */
    view: View | undefined;
    /** The element's properties. @type {{ client?: import('../roost.js').Roost, token?: import('./clients.js').Token } & Extensions} */
    properties: {
        client?: import('../roost.js').Roost;
        token?: import('./clients.js').Token;
    } & Extensions;
    /** @type {Source | undefined} */
    source: Source | undefined;
    locale: string;
    /** Counts the changes of attributes and properties, after which all rows are drawn again. */
    revision: number;
    wasMoved: boolean;
    frame: HTMLDivElement;
    /** @param {HTMLElement} element @param {string} style @param {(context: Context) => View} create */
    constructor(element: HTMLElement, style: string, create: (context: Context) => View);
    /** The `client` property as a source. @returns {Source | undefined} */
    get providedSource(): Source | undefined;
    /** The conversation that a chat shows without joining it. */
    get observed(): string | null;
    /** @returns {import('./clients.js').Settings} */
    get settings(): import('./clients.js').Settings;
    get hasCredentials(): boolean;
    /** The element's user or token URL, as far as it is known without a request. */
    get identity(): {
        kind: string;
        id: string;
    } | undefined;
    /** A property of this element, or else of its partner. @template {keyof Extensions} Name @param {Name} name @returns {Extensions[Name]} */
    extension<Name extends keyof Extensions>(name: Name): Extensions[Name];
    /** Whether it is a team's chat, in which people find, join and run channels. */
    get hasChannels(): boolean;
    /** @type {import('./words.js').Say} */
    say: import('./words.js').Say;
    /** Whether it is a list inside its chat. */
    get isNested(): boolean;
    /** An attribute of this element, or else of its partner. @param {string} name */
    attribute(name: string): string | null;
    /** Returns `false` if a listener has cancelled the event. @param {string} type @param {unknown} detail */
    emit(type: string, detail: unknown, cancelable?: boolean): boolean;
    /** Resolves once there is a view, or a reason why there is none. @returns {Promise<void>} */
    settled(): Promise<void>;
    closeDialogs(): void;
    /**
     * Applies changes to the element's attributes, client and position in the document.
     * @param {Source | undefined} source none if it has left the page
     */
    update(source: Source | undefined): void;
}
