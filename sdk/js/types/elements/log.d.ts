export type RenderedRow<Item> = {
    node: HTMLElement;
    item: Item;
    state: string;
    place: number;
};
/**
 * @template Item
 * @typedef {{ node: HTMLElement, item: Item, state: string, place: number }} RenderedRow
 */
/** @template Item */
export declare class VirtualList<Item> {
    #private;
    element: HTMLElement;
    options: {
        key: (item: Item) => string;
        state: (item: Item, index: number) => string;
        draw: (item: Item, index: number, node: HTMLElement) => void;
        isInUse: (node: HTMLElement) => boolean;
        onRowRemoved: (node: HTMLElement) => void;
        onNearTop: () => void;
        onNearBottom: () => void;
        onEndKey: () => void;
        onScroll: (end: boolean) => void;
    };
    /**
     * @param {HTMLElement} element
     * @param {object} options
     * @param {(item: Item) => string} options.key
     * @param {(item: Item, index: number) => string} options.state what the row looks like; it is drawn again when that changes
     * @param {(item: Item, index: number, node: HTMLElement) => void} options.draw fills a row
     * @param {(node: HTMLElement) => boolean} options.isInUse a row must stay, however far it is scrolled away
     * @param {(node: HTMLElement) => void} options.onRowRemoved
     * @param {() => void} options.onNearTop
     * @param {() => void} options.onNearBottom
     * @param {() => void} options.onEndKey
     * @param {(end: boolean) => void} options.onScroll whether the newest row is visible
     */
    constructor(element: HTMLElement, options: {
        key: (item: Item) => string;
        state: (item: Item, index: number) => string;
        draw: (item: Item, index: number, node: HTMLElement) => void;
        isInUse: (node: HTMLElement) => boolean;
        onRowRemoved: (node: HTMLElement) => void;
        onNearTop: () => void;
        onNearBottom: () => void;
        onEndKey: () => void;
        onScroll: (end: boolean) => void;
    });
    /** Whether the newest message is visible. */
    get atEnd(): boolean;
    get renderedItems(): Item[];
    /** The first and the last item whose lower edge is visible. @returns {(Item | undefined)[]} */
    get visibleRange(): (Item | undefined)[];
    /** @param {Item[]} items @param {boolean} [isComplete] false if newer ones are still to be loaded: those are not followed */
    show(items: Item[], isComplete?: boolean): void;
    /** Resets the list for another conversation, scrolled to the end. */
    clear(): void;
    scrollToEnd(): void;
    /** Restores the scroll position, which an element loses when it is moved in the DOM. */
    restoreScroll(): void;
    close(): void;
    /** Focuses an item's row if it is drawn, and returns whether it is. @param {Item} item */
    focus(item: Item): boolean;
    /**
     * Scrolls an item to the middle or the top, without scrolling the surrounding page.
     * @param {Item} item @param {{ takesFocus?: boolean, toTop?: boolean }} how
     */
    scrollToItem(item: Item, { takesFocus, toTop }: {
        takesFocus?: boolean;
        toTop?: boolean;
    }): void;
}
