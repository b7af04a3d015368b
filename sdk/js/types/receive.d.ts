export type Message = import('./types.js').Message;
export type Platform = import('./platform.js').Platform;
export type ReceiveOptions = import('./mobile.js').MobileOptions & {
    user: string;
    timeout_ms?: number;
};
/**
 * @param {ReceiveOptions} options
 * @returns {Promise<Message[]>} the new messages from others that it got within the time limit
 */
export declare function receive({ timeout_ms, ...options }: ReceiveOptions): Promise<Message[]>;
