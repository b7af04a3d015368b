import { RoostElement } from './element.js';
export type Conversation = import('../types.js').Conversation;
export type Target = import('../roost.js').Target;
export declare class RoostConversations extends RoostElement {
    #private;
    /** @override */
    static observedAttributes: string[];
    constructor();
    /** The ID of the chat in which it opens conversations; by default the nearest one. */
    get htmlFor(): string;
    set htmlFor(id: string);
    /** Users to offer for a new group, besides those with a direct conversation. */
    get people(): string[];
    set people(users: string[]);
}
