import { icon } from './dom.js';
export type Context = import('./context.js').Context;
/** @typedef {import('./context.js').Context} Context */
/** @param {string} text @param {(event: MouseEvent) => void} onclick @param {object} [attributes] */
export declare const button: (text: string, onclick: (event: MouseEvent) => void, attributes?: object) => import("./render.js").VirtualNode;
/** @param {Parameters<typeof icon>[0]} name @param {string} text @param {(event: MouseEvent) => void} onclick @param {object} [attributes] */
export declare const iconButton: (name: Parameters<typeof icon>[0], text: string, onclick: (event: MouseEvent) => void, attributes?: object) => import("./render.js").VirtualNode;
/**
 * A dialog that stays open until `perform` has succeeded.
 * @template T
 * @param {Context} context
 * @param {{ title: string, action: string, fields: (Node | false)[], isDestructive?: boolean }} form
 * @param {() => Promise<T>} perform
 * @param {(result: T) => void} [onSuccess]
 */
export declare function openFormDialog<T>(context: Context, { title, action, fields, isDestructive }: {
    title: string;
    action: string;
    fields: (Node | false)[];
    isDestructive?: boolean;
}, perform: () => Promise<T>, onSuccess?: (result: T) => void): void;
/**
 * A confirmation dialog for an irreversible action.
 * @param {Context} context @param {{ title: string, text: string, action: string }} question
 * @param {() => Promise<unknown>} perform @param {() => void} [onSuccess]
 */
export declare const confirm: (context: Context, { text, ...question }: {
    title: string;
    text: string;
    action: string;
}, perform: () => Promise<unknown>, onSuccess?: () => void) => void;
/** Copies a text, also in a page without HTTPS, which has no Clipboard API. @param {string} text */
export declare function copy(text: string): Promise<void>;
