/** 128 random bits in hexadecimal. */
export declare const randomId: () => string;
