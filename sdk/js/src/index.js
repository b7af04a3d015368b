// What an application imports.

export { pictureFile } from './attachments.js'
export { ListWindow } from './conversation-list.js'
export { RoostError } from './errors.js'
export { Excerpt } from './excerpt.js'
export { Files } from './files.js'
export { History } from './history.js'
export { Live } from './live.js'
export { finishLogouts } from './logouts.js'
export { REGENERATE } from './reply.js'
export { Roost } from './roost.js'
export { MemoryStore } from './store.js'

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
