/**
 * Notes a client's user under the name of that user's store, and signs out the users whom the URL answered for earlier.
 * @param {import('../roost.js').Roost} client @param {string} cluster @param {string} url
 */
export declare function noteUser(client: import('../roost.js').Roost, cluster: string, url: string): Promise<void>;
