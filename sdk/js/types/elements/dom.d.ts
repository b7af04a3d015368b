export type Child = Node | string | number | false | null | undefined;
/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, any>} [properties]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export declare function el<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, properties?: Record<string, any>, ...children: Child[]): HTMLElementTagNameMap[Tag];
/** Whether the focus is on or in a node, also inside a shadow root or a slot. @param {Element} node */
export declare const hasFocus: (node: Element) => boolean;
/**
 * Call this before rendering. The returned function tells whether the focused element in `node` was removed or hidden
 * since.
 * @param {Element} node
 */
export declare function watchFocus(node: Element): () => boolean;
/** Whether a node is rendered and not hidden by a style. @param {Element} node */
export declare const isShown: (node: Element) => boolean;
/** Whether the device is mainly used by touch. */
export declare const isTouch: () => boolean;
/**
 * Whether a key event is part of an IME composition. Safari ends the composition first, and then sends key code 229.
 * @param {KeyboardEvent} event
 */
export declare const isComposing: (event: KeyboardEvent) => boolean;
/** Three moving dots, for somebody who types or thinks. */
export declare const dots: () => HTMLSpanElement;
/** Gives a button without text its name and tooltip. @param {HTMLElement} button @param {string} text */
export declare function label(button: HTMLElement, text: string): void;
/** SVG paths on a 20 by 20 grid. */
declare const ICONS: {
    again: string;
    answer: string;
    archive: string;
    attach: string;
    back: string;
    ban: string;
    check: string;
    clock: string;
    close: string;
    code: string;
    copy: string;
    down: string;
    edit: string;
    file: string;
    flag: string;
    forward: string;
    group: string;
    hash: string;
    hide: string;
    info: string;
    language: string;
    leave: string;
    link: string;
    lock: string;
    megaphone: string;
    microphone: string;
    minus: string;
    more: string;
    next: string;
    nodes: string;
    phone: string;
    pin: string;
    plus: string;
    search: string;
    send: string;
    settings: string;
    silent: string;
    smile: string;
    stop: string;
    thread: string;
    undo: string;
    unread: string;
    warning: string;
};
/**
 * An SVG icon in the current text colour, hidden from screen readers.
 * @param {keyof typeof ICONS} name
 * @param {number} [size] in pixels
 */
export declare function icon(name: keyof typeof ICONS, size?: number): SVGSVGElement;
/** @param {string} lines @param {number} size @param {string} [box] */
export declare function drawing(lines: string, size: number, box?: string): SVGSVGElement;
export {};
