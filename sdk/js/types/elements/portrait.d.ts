export type Context = import('./context.js').Context;
/**
 * @param {Context} context @param {unknown} slotKey a key that is unique among the avatars on the screen
 * @param {import('./extensions.js').AvatarSubject} subject @param {string} [part]
 */
export declare function drawAvatar(context: Context, slotKey: unknown, subject: import('./extensions.js').AvatarSubject, part?: string): import("./render.js").VirtualNode;
/** A user's picture and name, for a row of a list. @param {Context} context @param {string} list @param {string} user @param {string | false} [note] */
export declare const drawPerson: (context: Context, list: string, user: string, note?: string | false) => import("./render.js").VirtualNode[];
