/** @template Item */
export declare class PagedList<Item> {
    #private;
    /**
     * @param {import('./context.js').Context} context
     * @param {(range: { after?: string, limit: number }) => Promise<{ items: Item[], next?: string | null }>} read
     */
    constructor(context: import('./context.js').Context, read: (range: {
        after?: string;
        limit: number;
    }) => Promise<{
        items: Item[];
        next?: string | null;
    }>);
    /** Schedules a reload of the listed items. */
    refresh: () => void;
    /** @param {string} name of the list @param {(item: Item) => import('./render.js').Content} row */
    draw(name: string, row: (item: Item) => import('./render.js').Content): import("./render.js").VirtualNode;
}
