export type OnFiles = (files: File[]) => void;
/** A file input. Clicking it opens the browser's file chooser. @param {OnFiles} onFiles */
export declare function fileChooser(onFiles: OnFiles): HTMLInputElement;
/** The element has the class `dropping` while files are dragged over it. @param {HTMLElement} element @param {OnFiles} onFiles */
export declare function onFilesDropped(element: HTMLElement, onFiles: OnFiles): void;
/** @param {HTMLElement} element @param {OnFiles} onFiles */
export declare function onFilesPasted(element: HTMLElement, onFiles: OnFiles): void;
