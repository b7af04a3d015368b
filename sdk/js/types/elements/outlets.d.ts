export type Outlet = {
    slot: HTMLSlotElement;
    /**
     * children of the elements; the last one has the content
     */
    holders: HTMLElement[];
    aborter: AbortController;
    renderer?: unknown;
    state?: string;
};
/** Calls a callback of the host page. An exception is reported and not propagated. @template T @param {() => T} call */
export declare function callHostPage<T>(call: () => T): T | undefined;
export declare class Outlets {
    #private;
    /** @param {import('./host.js').Host} host */
    constructor(host: import('./host.js').Host);
    /**
     * Returns the slot with the renderer's content for the key `slotKey`, or `undefined` if there is no such content.
     * @template Subject
     * @param {unknown} slotKey
     * @param {import('./extensions.js').Renderer<Subject> | undefined} renderer
     * @param {Subject} subject
     * @param {unknown} [dependencies] the renderer is called again when these change
     */
    draw<Subject>(slotKey: unknown, renderer: import('./extensions.js').Renderer<Subject> | undefined, subject: Subject, dependencies?: unknown): HTMLSlotElement | undefined;
    /** Schedules the removal of content whose slot is no longer rendered. */
    sweep(): void;
}
