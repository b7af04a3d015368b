/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {import('./roost.js').Roost} client */
export declare const handOver: (client: import('./roost.js').Roost) => Promise<void>;
/** @param {import('./types.js').Store} store */
export declare function keepOnlyCopies(store: import('./types.js').Store): Promise<void>;
