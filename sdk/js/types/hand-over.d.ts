import { Roost } from './roost.js';
/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {Roost} client */
export declare function handOver(client: Roost): Promise<void>;
/**
 * Opens a client. Once it is online, signs out the earlier users whose tokens came from the same source.
 * @param {import('./roost.js').Options} options @param {string} url the token URL; empty if the page supplies tokens itself
 */
export declare function openSuccessor(options: import('./roost.js').Options, url: string): Roost;
/**
 * Deletes a user's stored messages and files that the cluster also has. The device, the outbox and the drafts stay.
 * Call it when the user's access has ended, after closing the client.
 * @param {{ user: string, name?: string }} options as for the client
 */
export declare function clearCache({ user, name }: {
    user: string;
    name?: string;
}): Promise<void>;
/** The same for every user who got tokens from this URL. @param {string} url @param {string} [cluster] */
export declare function clearCachesOf(url: string, cluster?: string): Promise<void>;
