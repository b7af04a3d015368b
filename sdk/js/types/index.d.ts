export { pictureFile } from './attachments.js';
export { ListWindow } from './conversation-list.js';
export { RoostError } from './errors.js';
export { Excerpt } from './excerpt.js';
export { Files } from './files.js';
export { History } from './history.js';
export { Live } from './live.js';
export { finishLogouts } from './logouts.js';
export { REGENERATE } from './reply.js';
export { Roost } from './roost.js';
export { MemoryStore } from './store.js';
export type Attachment = import('./types.js').Attachment;
export type Conversation = import('./types.js').Conversation;
export type Damage = import('./types.js').Damage;
export type DownloadOptions = import('./types.js').DownloadOptions;
export type Draft = import('./types.js').Draft;
export type FileData = import('./types.js').FileData;
export type FileRef = import('./types.js').FileRef;
export type Listing = import('./types.js').Listing;
export type LocalFile = import('./types.js').LocalFile;
export type Member = import('./types.js').Member;
export type Message = import('./types.js').Message;
export type NewFile = import('./types.js').NewFile;
export type OutboxEntry = import('./types.js').Outgoing;
export type ReadersPage = import('./types.js').ReadersPage;
export type Profile = import('./types.js').Profile;
export type Progress = import('./types.js').Progress;
export type QuietHours = import('./types.js').QuietHours;
export type Relation = import('./types.js').Relation;
export type Signal = import('./types.js').Signal;
export type Site = import('./types.js').Site;
export type Status = import('./types.js').Status;
export type Store = import('./types.js').Store;
export type Terms = import('./types.js').Terms;
export type UploadOptions = import('./types.js').UploadOptions;
export type Platform = import('./platform.js').Platform;
export type PushOptions = import('./push.js').PushOptions;
export type Source = import('./reply.js').Source;
export type Update = import('./reply.js').Update;
export type Options = import('./roost.js').Options;
export type SearchHit = import('./search.js').SearchHit;
export type SearchOptions = import('./search.js').SearchOptions;
export type SearchPage = import('./search.js').SearchPage;
export type SearchRange = import('./search.js').SearchRange;
/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Damage} Damage
 * @typedef {import('./types.js').DownloadOptions} DownloadOptions
 * @typedef {import('./types.js').Draft} Draft
 * @typedef {import('./types.js').FileData} FileData
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Listing} Listing
 * @typedef {import('./types.js').LocalFile} LocalFile
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').NewFile} NewFile
 * @typedef {import('./types.js').Outgoing} OutboxEntry
 * @typedef {import('./types.js').ReadersPage} ReadersPage
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {import('./types.js').Progress} Progress
 * @typedef {import('./types.js').QuietHours} QuietHours
 * @typedef {import('./types.js').Relation} Relation
 * @typedef {import('./types.js').Signal} Signal
 * @typedef {import('./types.js').Site} Site
 * @typedef {import('./types.js').Status} Status
 * @typedef {import('./types.js').Store} Store
 * @typedef {import('./types.js').Terms} Terms
 * @typedef {import('./types.js').UploadOptions} UploadOptions
 * @typedef {import('./platform.js').Platform} Platform
 * @typedef {import('./push.js').PushOptions} PushOptions
 * @typedef {import('./reply.js').Source} Source
 * @typedef {import('./reply.js').Update} Update
 * @typedef {import('./roost.js').Options} Options
 * @typedef {import('./search.js').SearchHit} SearchHit
 * @typedef {import('./search.js').SearchOptions} SearchOptions
 * @typedef {import('./search.js').SearchPage} SearchPage
 * @typedef {import('./search.js').SearchRange} SearchRange
 */
