import { Roost } from './roost.js';
/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {Roost} client */
export declare function handOver(client: Roost): Promise<void>;
/**
 * Opens a client. Once a node has accepted its user, it signs out those whose tokens came from the same source earlier.
 * @param {import('./roost.js').Options} options @param {string} url of its tokens; empty if the page gives them
 */
export declare function openSuccessor(options: import('./roost.js').Options, url: string): Roost;
