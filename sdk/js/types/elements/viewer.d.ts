export type Watch = import('./attached.js').WatchUrl;
export type Picture = {
    file: import('../types.js').Attachment;
    small: HTMLImageElement;
    cached?: () => Promise<{
        bytes: Uint8Array<ArrayBuffer>;
    }> | undefined;
    local?: Blob | Promise<Blob>;
    watch: Watch;
    link: (watch: Watch) => HTMLElement;
};
/** @param {import('./context.js').Context} context @param {Picture[]} pictures @param {number} first */
export declare function openViewer(context: import('./context.js').Context, pictures: Picture[], first: number): HTMLDialogElement;
