export type Take = (files: File[]) => void;
/** A file input. Clicking it opens the browser's file chooser. @param {Take} take */
export declare function fileChooser(take: Take): HTMLInputElement;
/** The element has the class `dropping` while files are dragged over it. @param {HTMLElement} element @param {Take} take */
export declare function takeDropped(element: HTMLElement, take: Take): void;
/** @param {HTMLElement} element @param {Take} take */
export declare function takePasted(element: HTMLElement, take: Take): void;
