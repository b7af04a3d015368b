import { Live } from './live.js';
export type Change = {
    user: string;
    device: string;
    online: boolean;
};
export declare class Presence {
    #private;
    /** @type {Live<Record<string, boolean>>} */
    online: Live<Record<string, boolean>>;
    /** @param {import('./device.js').Device} device */
    constructor(device: import('./device.js').Device);
    /**
     * Subscribes to users' presence. Watched users are requested again, since a node ends a watch that is no longer
     * allowed.
     * @param {string[]} users
     */
    watch(users: string[]): Promise<void>;
    /**
     * Handles a connection status change or a presence push.
     * @param {{ status?: import('./types.js').Status, presence?: Change }} notice
     */
    noticed({ status, presence }: {
        status?: import('./types.js').Status;
        presence?: Change;
    }): void;
}
