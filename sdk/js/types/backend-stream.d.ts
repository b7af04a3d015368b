/** @param {import('./backend.js').Backend} backend @param {import('./roost.js').Place} place */
export declare function readMessage(backend: import('./backend.js').Backend, { conversation, seq }: import('./roost.js').Place): Promise<import("./types.js").Message | undefined>;
/** @param {import('./backend.js').Backend} backend @param {string} sender @returns {import('./stream.js').Channel} */
export declare const backendChannel: (backend: import('./backend.js').Backend, sender: string) => import('./stream.js').Channel;
