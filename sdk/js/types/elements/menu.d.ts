import { icon } from './dom.js';
export type Action = {
    label: string;
    run: () => unknown;
    icon?: Parameters<typeof icon>[0];
    part?: string;
    isDestructive?: boolean;
};
export type Toggle = {
    text: string;
    label: string;
    isOn: boolean;
    run: () => unknown;
};
/**
 * @param {import('./context.js').Context} context
 * @param {Element} anchor
 * @param {{ title: string, caption?: string, actions: Action[], toggles?: Toggle[] }} menu `caption` names the subject on a touch screen, where the menu may cover it
 */
export declare function openMenu(context: import('./context.js').Context, anchor: Element, { title, caption, actions, toggles }: {
    title: string;
    caption?: string;
    actions: Action[];
    toggles?: Toggle[];
}): HTMLDialogElement;
/**
 * Calls `listener` on a long press, and sets the class `touch` while the element is used by touch.
 * @param {HTMLElement} element @param {(path: EventTarget[]) => void} listener
 */
export declare function onLongPress(element: HTMLElement, listener: (path: EventTarget[]) => void): void;
