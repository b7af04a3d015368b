import { MobileFiles } from './mobile-files.js';
export type Findings = import('./media.js').Findings;
export type Content = import('./platform.js').Content & {
    path?: string;
    video?: Findings;
};
/**
 * Calls a callback-style `wx` function, and returns a promise.
 * @template T
 * @param {(callbacks: { success: (result: T) => void, fail: (error: { errMsg: string }) => void }) => unknown} call
 * @param {string} [code] of its failure
 * @returns {Promise<T>}
 */
export declare const callWx: <T>(call: (callbacks: {
    success: (result: T) => void;
    fail: (error: {
        errMsg: string;
    }) => void;
}) => unknown, code?: string) => Promise<T>;
/** @param {any} data @returns {Promise<Content>} */
export declare function content(data: any): Promise<Content>;
/**
 * Returns a file's media metadata, or `{}` if WeChat cannot decode the file.
 * @param {Content} file @param {string} type @param {boolean} wantsThumbnail @returns {Promise<Findings>}
 */
export declare function examine({ path, video }: Content, type: string, wantsThumbnail: boolean): Promise<Findings>;
/** Keeps the outbox's files in the user data folder. @param {string} store its name @returns {import('./types.js').Folder} */
export declare function folderOf(store: string): import('./types.js').Folder;
export declare class WeChatFiles extends MobileFiles {
    /** Not available: mini programs have no `Blob`. @override @returns {Promise<never>} */
    blob(): Promise<never>;
    /**
     * Downloads a file into the file system. It appears there once it is complete.
     * @param {import('./types.js').FileRef} file
     * @param {string} path below `wx.env.USER_DATA_PATH`; a file that is there is replaced
     * @param {import('./types.js').DownloadOptions} [options]
     * @returns {Promise<string>} the path
     */
    save(file: import('./types.js').FileRef, path: string, options?: import('./types.js').DownloadOptions): Promise<string>;
}
