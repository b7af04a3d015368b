import { Roost as Base } from './roost.js';
import { WeChatFiles } from './wechat-files.js';
import { AbortController } from './wechat-network.js';
export * from './index.js';
export { AbortController };
export type Options = import('./mobile.js').MobileOptions;
export declare class Roost extends Base {
    /** Uploads, downloads and signed URLs. @type {WeChatFiles} */
    files: WeChatFiles;
    /** @param {Options} options */
    constructor(options: Options);
}
/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Omit<Options, 'token'>} options @returns {Promise<boolean>} whether none is left
 */
export declare const finishLogouts: (options: Omit<Options, 'token'>) => Promise<boolean>;
/**
 * For a notification handler: stores the newest items, and neither loads the list nor sends. An open client does it
 * instead, if there is one.
 * @param {Options & { user: string, timeout_ms?: number }} options
 * @returns {Promise<import('./types.js').Message[]>} the new messages from others
 */
export declare const receive: (options: Options & {
    user: string;
    timeout_ms?: number;
}) => Promise<import('./types.js').Message[]>;
