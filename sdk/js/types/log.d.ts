/** That of package.json. */
export declare const VERSION = "0.1.5";
export declare class Log {
    #private;
    /** @param {unknown[]} words */
    add(...words: unknown[]): void;
    text(): string;
}
