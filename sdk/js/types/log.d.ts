/** That of package.json. */
export declare const VERSION = "0.2.0";
export declare class Log {
    #private;
    /** @param {unknown[]} words */
    add(...words: unknown[]): void;
    text(): string;
}
