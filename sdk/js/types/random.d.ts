/**
 * Without `crypto` it uses `Math.random` and the time: the names must differ from the user's others, but are no secrets.
 * @param {Uint8Array<ArrayBuffer>} bytes
 */
export declare function getRandomValues(bytes: Uint8Array<ArrayBuffer>): void;
/** 32 hexadecimal digits, with at least 122 random bits. @param {Pick<import('./platform.js').Platform, 'getRandomValues'>} [source] */
export declare function randomId(source?: Pick<import('./platform.js').Platform, 'getRandomValues'>): string;
