/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {import('./roost.js').Roost} client */
export declare const handOver: (client: import('./roost.js').Roost) => Promise<void>;
/**
 * Once a node has accepted a client's user, signs out those whose tokens came from the same source earlier.
 * @param {import('./roost.js').Roost} client @param {string} cluster @param {string} url of its tokens; empty if the page gives them
 */
export declare function succeedOthers(client: import('./roost.js').Roost, cluster: string, url: string): void;
