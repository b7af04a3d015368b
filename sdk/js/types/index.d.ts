export { RoostError } from './errors.js';
export { History } from './history.js';
export { Live } from './live.js';
export { Roost } from './roost.js';
export { MemoryStore } from './store.js';
export type Conversation = import('./types.js').Conversation;
export type Member = import('./types.js').Member;
export type Message = import('./types.js').Message;
export type Profile = import('./types.js').Profile;
export type Relation = import('./types.js').Relation;
export type Status = import('./types.js').Status;
export type Store = import('./types.js').Store;
export type Terms = import('./types.js').Terms;
export type Options = import('./roost.js').Options;
/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {import('./types.js').Relation} Relation
 * @typedef {import('./types.js').Status} Status
 * @typedef {import('./types.js').Store} Store
 * @typedef {import('./types.js').Terms} Terms
 * @typedef {import('./roost.js').Options} Options
 */
