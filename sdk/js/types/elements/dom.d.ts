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
/** Call it before drawing. The result tells whether what had the focus in a node was removed or hidden since. @param {Element} node */
export declare function watchFocus(node: Element): () => boolean;
/** Whether a node is rendered and not hidden by a style. @param {Element} node */
export declare const isShown: (node: Element) => boolean;
/** Whether the device is mainly used by touch. */
export declare const isTouch: () => boolean;
/** Whether a key belongs to an input method. Safari ends the composition first, and then sends 229. @param {KeyboardEvent} event */
export declare const isComposing: (event: KeyboardEvent) => boolean;
/** Gives a button without text its name and tooltip. @param {HTMLElement} button @param {string} text */
export declare function label(button: HTMLElement, text: string): void;
/** Lines on a grid of 20 by 20. */
declare const ICONS: {
    answer: string;
    attach: string;
    back: string;
    ban: string;
    check: string;
    close: string;
    code: string;
    copy: string;
    down: string;
    edit: string;
    file: string;
    flag: string;
    group: string;
    hide: string;
    info: string;
    language: string;
    leave: string;
    microphone: string;
    more: string;
    next: string;
    nodes: string;
    phone: string;
    pin: string;
    plus: string;
    search: string;
    send: string;
    silent: string;
    smile: string;
    stop: string;
    thread: string;
    undo: string;
    unread: string;
    warning: string;
};
/**
 * A line drawing in the colour of the text around it; for screen readers it isn't there.
 * @param {keyof typeof ICONS} name
 * @param {number} [size] in pixels
 */
export declare function icon(name: keyof typeof ICONS, size?: number): SVGSVGElement;
/** @param {string} lines @param {number} size @param {string} [box] */
export declare function drawing(lines: string, size: number, box?: string): SVGSVGElement;
export {};
