export type Role = {
    /**
     * this tab leads from now on
     */
    lead: (term: number) => void;
    /**
     * it does no longer
     */
    follow: () => void;
    /**
     * does what a tab asks of the leader
     */
    serve: (what: string, input: any) => Promise<any>;
    tick: () => void;
    /**
     * something that another tab told all
     */
    heard: (said: any) => void;
    /**
     * this tab slept while something was told
     */
    missed: () => void;
    /**
     * another tab leads from now on
     */
    led: () => void;
    /**
     * called each second while it leads other tabs, and when one is shown or hidden
     */
    accompanied: () => void;
};
export type Asked = {
    what: string;
    input: any;
    isSubmitted?: boolean;
    resolve: (ok: any) => void;
    reject: (error: Error) => void;
};
export type Result = {
    ok?: any;
    error?: {
        code: string;
        message: string;
        retry?: boolean;
        retry_after_ms?: number;
    };
};
/**
 * @typedef {object} Role
 * @property {(term: number) => void} lead this tab leads from now on
 * @property {() => void} follow it does no longer
 * @property {(what: string, input: any) => Promise<any>} serve does what a tab asks of the leader
 * @property {() => void} tick
 * @property {(said: any) => void} heard something that another tab told all
 * @property {() => void} missed this tab slept while something was told
 * @property {() => void} led another tab leads from now on
 * @property {() => void} accompanied called each second while it leads other tabs, and when one is shown or hidden
 */
/**
 * @typedef {{ what: string, input: any, isSubmitted?: boolean, resolve: (ok: any) => void, reject: (error: Error) => void }} Asked
 * @typedef {{ ok?: any, error?: { code: string, message: string, retry?: boolean, retry_after_ms?: number } }} Result
 */
export declare class Tabs {
    #private;
    name: string;
    role: Role;
    /** @type {(() => Promise<number>) | undefined} */
    claim: (() => Promise<number>) | undefined;
    /** @param {string} name shared by the tabs @param {Role} role */
    constructor(name: string, role: Role);
    /** Gives up the lead, before `start`. @param {(() => Promise<number>) | undefined} claim takes the next term; without it, this client is alone */
    use(claim: (() => Promise<number>) | undefined): void;
    /** Whether this tab and all that follow it are hidden. */
    get areHidden(): boolean;
    /** @param {boolean} isHidden */
    hide(isHidden: boolean): void;
    get leads(): boolean;
    /** Joins the others, or leads alone. */
    start(): void;
    /** Tells every other tab. @param {object} said */
    tell(said: object): void;
    /** Has the leading tab do something, or the next one that leads unless `input` has `once`. @param {string} what @param {any} input @returns {Promise<any>} */
    ask(what: string, input: any): Promise<any>;
    close(): void;
    /** Leaves the lead to whoever has it by now. */
    follow(): void;
}
/** The name of a user's database, lock and channel. @param {string} cluster @param {string} user */
export declare const sharedName: (cluster: string, user: string) => string;
/** Does something, unless a tab has this user's client open. @param {string} name @param {() => Promise<void>} action */
export declare function unlessOpen(name: string, action: () => Promise<void>): Promise<void | null>;
