/** @param {number} tries so far @param {number} [least] what the node asked for */
export declare const pause: (tries: number, least?: number) => number;
/** @param {number} ms */
export declare const sleep: (ms: number) => Promise<any>;
