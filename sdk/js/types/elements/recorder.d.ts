/** Browsers offer a microphone only to pages on HTTPS or localhost. */
export declare const canRecord: () => boolean;
export declare class Recording {
    #private;
    /** Resolves when the recording ends, with `undefined` if it was discarded or is empty. */
    result: Promise<{
        file: File;
        duration_ms: number;
    } | undefined>;
    /** @param {string} name the file name, without an extension @param {() => void} tick called while it runs */
    constructor(name: string, tick: () => void);
    get elapsed(): number;
    stop(): void;
    discard(): void;
}
