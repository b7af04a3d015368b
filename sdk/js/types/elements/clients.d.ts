export type Roost = import('../roost.js').Roost;
export type Token = import('../roost.js').Options['token'];
export type Settings = {
    nodes: string | null;
    cluster: string | null;
    token: Token | undefined;
    url: string | null;
    observed: string | null;
    backgroundWhenHidden: boolean;
};
export type Problem = {
    code: 'missing_token' | 'bad_token' | 'bad_nodes' | 'bad_client' | 'no_token' | 'unauthorized' | 'no_connection' | 'logged_out' | 'closed';
    /**
     * shown in place of the code's
     */
    label?: import('./words.js').Key;
    /**
     * in English, for developers
     */
    detail?: string;
};
export type Source = {
    client?: Roost;
    problem?: Problem;
    isSignedOut?: boolean;
};
/** Checks each client's user again, since someone else may have signed in from another tab. */
export declare function recheckUsers(): void;
/**
 * Finds or makes a client for each of these settings.
 * @param {(Settings | undefined)[]} all those of every element in the page @param {() => void} onReplaced asks for another call
 */
export declare function sourcesFor(all: (Settings | undefined)[], onReplaced: () => void): (Source | undefined)[];
/** Closes the clients that no element uses any more. @param {(Source | undefined)[]} used */
export declare function closeUnused(used: (Source | undefined)[]): void;
