/**
 * What a JWT says of itself.
 * @param {string} token @param {import('./platform.js').Platform} platform
 * @returns {{ sub: string, exp: number, iat?: number }}
 */
export declare function claims(token: string, platform: import('./platform.js').Platform): {
    sub: string;
    exp: number;
    iat?: number;
};
/** Whose token it is; `undefined` if it is no token. @param {unknown} token */
export declare function userOf(token: unknown): string | undefined;
export declare class Tokens {
    #private;
    source: string | (() => string | Promise<string>);
    platform: import("./platform.js").Platform;
    /** Whether the token that was dropped last had not yet expired, so that the user's access has ended. */
    wasWithdrawn: boolean;
    /** Whose tokens they are: another's would mix two users' messages. */
    user: string;
    /** How far the nodes' clock is ahead of this machine's. */
    ahead_ms: number;
    /** @param {string | (() => string | Promise<string>)} source @param {import('./platform.js').Platform} [platform] */
    constructor(source: string | (() => string | Promise<string>), platform?: import('./platform.js').Platform);
    /** A token that will be good for a while. */
    get(): Promise<string>;
    /** Milliseconds until the token should be replaced; never for a fixed one. */
    due(): number;
    /** A node did not take it. */
    drop(): void;
}
