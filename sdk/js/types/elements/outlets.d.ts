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
/** Calls a function of the page. Its failure is reported, and stops nothing. @template T @param {() => T} call */
export declare function guarded<T>(call: () => T): T | undefined;
export declare class Outlets {
    #private;
    /** @param {import('./host.js').Host} host */
    constructor(host: import('./host.js').Host);
    /**
     * The slot with the page's content for a place; `undefined` if it has none.
     * @template Subject
     * @param {unknown} place
     * @param {import('./extensions.js').Renderer<Subject> | undefined} renderer
     * @param {Subject} subject
     * @param {unknown} [facts] the renderer is called again when these change
     */
    draw<Subject>(place: unknown, renderer: import('./extensions.js').Renderer<Subject> | undefined, subject: Subject, facts?: unknown): HTMLSlotElement | undefined;
    /** Soon removes the content whose place is no longer drawn. */
    sweep(): void;
}
