/** @param {import('./key-value-pages.js').KeyValueStorage} storage @param {string} store its name @returns {import('./key-value-store.js').Folder} */
export declare function chunkFolder(storage: import('./key-value-pages.js').KeyValueStorage, store: string): import('./key-value-store.js').Folder;
