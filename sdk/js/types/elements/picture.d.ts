export type Attachment = import('../types.js').Attachment;
export type Context = import('./context.js').Context;
export type Watch = import('./attached.js').WatchUrl;
/**
 * Sizes an element from the uploader's dimensions, which are untrusted and so are clamped.
 * @param {HTMLElement} node @param {Attachment} file
 */
export declare function reserveSpace(node: HTMLElement, { width, height }: Attachment): void;
/**
 * @param {Context} context
 * @param {import('./viewer.js').Picture} shown its link stands in for a picture that does not load
 * @param {boolean} isTile a gallery sizes it
 * @param {() => void} open
 */
export declare function picture(context: Context, { file, small: image, watch, link, local, cached }: import('./viewer.js').Picture, isTile: boolean, open: () => void): HTMLDivElement;
/** Draws a picture that is on this device. An object URL would need an exception in the page's Content-Security-Policy. @param {Blob | Promise<Blob>} content */
export declare function localPicture(content: Blob | Promise<Blob>): HTMLCanvasElement;
/**
 * Loads an image with retries, following renewed URLs until one has loaded.
 * @param {HTMLImageElement} image @param {Watch} watch @param {(isLoaded: boolean) => void} onSettled
 */
export declare function loadImage(image: HTMLImageElement, watch: Watch, onSettled: (isLoaded: boolean) => void): void;
