/** @template Item */
export declare class Rows<Item> {
    #private;
    element: HTMLElement;
    options: {
        height: number;
        key: (item: Item) => string;
        draw: (item: Item, node: HTMLElement) => void;
        press?: (item: Item) => void;
        role?: string;
    };
    /**
     * @param {HTMLElement} element
     * @param {object} options
     * @param {number} options.height of a row, in pixels
     * @param {(item: Item) => string} options.key
     * @param {(item: Item, node: HTMLElement) => void} options.draw
     * @param {(item: Item) => void} [options.press]
     * @param {string} [options.role] of each row
     */
    constructor(element: HTMLElement, options: {
        height: number;
        key: (item: Item) => string;
        draw: (item: Item, node: HTMLElement) => void;
        press?: (item: Item) => void;
        role?: string;
    });
    /** @param {Item[]} items in their order */
    show(items: Item[]): void;
    /** Redraws the rendered rows, such as after a language change. */
    refresh(): void;
    /** Focuses a row, by default the tab stop. Returns whether a row has the focus. @param {number} [index] */
    focus(index?: number): boolean;
}
