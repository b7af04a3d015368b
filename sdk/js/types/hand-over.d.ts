import { Roost } from './roost.js';
/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {Roost} client */
export declare function handOver(client: Roost): Promise<void>;
/**
 * Opens a client. Once it is online, signs out the earlier users whose tokens came from the same source.
 * @param {import('./roost.js').Options} options @param {string} url the token URL; empty if the page supplies tokens itself
 */
export declare function openSuccessor(options: import('./roost.js').Options, url: string): Roost;
