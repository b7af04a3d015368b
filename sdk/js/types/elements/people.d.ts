export type Context = import('./context.js').Context;
/** Calls `findPeople` as the user types, and ignores outdated results. */
export declare class PeopleSearch {
    #private;
    /** @type {string[]} */
    users: string[];
    isBusy: boolean;
    failure: string;
    /** @param {Context} context */
    constructor(context: Context);
    /** @param {string} text @param {string} [conversation] */
    find(text: string, conversation?: string): Promise<void>;
    stop(): void;
}
/** The ID, if another of these users has the same name. @param {Context} context @param {string} user @param {string[]} users */
export declare const idIfAmbiguous: ({ nameOf }: Context, user: string, users: string[]) => string | false;
/**
 * A search field with its results. The caller must insert it into the document immediately.
 * @param {Context} context
 * @param {Set<string> | ((user: string) => void)} choice collects several people, or takes one
 */
export declare function peoplePicker(context: Context, choice: Set<string> | ((user: string) => void)): HTMLDivElement;
