// `roost-im/elements`: importing it defines `<roost-chat>` and `<roost-conversations>`. On a server it does nothing.

import { RoostChat } from './elements/chat.js'
import { RoostConversations } from './elements/conversations.js'

// For a page that loads only the bundle, and makes its own client.
export { clearCache } from './hand-over.js'
export { Roost } from './roost.js'
export { RoostChat, RoostConversations }

/**
 * @typedef {import('./elements/chat.js').Annotation} Annotation
 * @typedef {import('./elements/extensions.js').AvatarSubject} AvatarSubject
 * @typedef {import('./elements/extensions.js').CodeSubject} CodeSubject
 * @typedef {import('./elements/extensions.js').HeaderSubject} HeaderSubject
 * @typedef {import('./elements/extensions.js').MessageAction} MessageAction
 * @typedef {import('./elements/extensions.js').Outgoing} Outgoing
 * @typedef {import('./elements/extensions.js').Person} Person
 * @typedef {import('./elements/extensions.js').RowSubject} RowSubject
 * @typedef {import('./elements/words.js').Labels} Labels
 * @typedef {import('./elements/tags.js').RoostEventMap} RoostEventMap
 */

// A page may load two copies, such as from two nodes.
if (globalThis.customElements && !customElements.get('roost-chat')) {
  customElements.define('roost-chat', RoostChat)
  customElements.define('roost-conversations', RoostConversations)
}
