/** @param {import('./key-value-pages.js').KeyValueStorage} storage @param {string} store its name @returns {import('./types.js').Folder} */
export declare function chunkFolder(storage: import('./key-value-pages.js').KeyValueStorage, store: string): import('./types.js').Folder;
