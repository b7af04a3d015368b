export type FileRef = import('../types.js').FileRef;
/** @typedef {import('../types.js').FileRef} FileRef */
export declare class Avatars {
    #private;
    client: import("../roost.js").Roost;
    changed: () => void;
    /** @param {import('../roost.js').Roost} client @param {() => void} changed there are new URLs */
    constructor(client: import('../roost.js').Roost, changed: () => void);
    /** A picture's URL; empty for none. @param {FileRef | undefined} file */
    url(file: FileRef | undefined): string;
    close(): void;
}
/** An avatar image. It has no alt text, since the name is next to it. @param {string} url */
export declare function avatar(url: string): "" | HTMLImageElement;
