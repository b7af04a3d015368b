// Converts file references between the forms that messages, requests and `picture` fields use.
//
// To download or forward a file, a user must name a message in which the file is visible to them. So the SDK copies
// each stored message's `conversation` and `seq` into its files, which makes every file object self-contained.

/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Message} Message
 */

/** The default media type. */
export const ANY_TYPE = 'application/octet-stream'

/** The prefix of a `picture` that refers to an uploaded file. */
const PICTURE = 'roost-file:'

/**
 * The `data` objects that the SDK gave to the application. `edit` uses this to detect unchanged `data`.
 * @type {WeakSet<object>}
 */
export const handedOut = new WeakSet()

/**
 * Copies a message's `conversation` and `seq` into its files. A pending message has no `seq`, and is unchanged.
 * @template {Omit<Message, 'conversation'> & { conversation?: string }} T
 * @param {T} message
 * @param {string} [conversation]
 * @returns {T}
 */
export function placed(message, conversation = message.conversation) {
  const { files, seq, data } = message
  if (data) handedOut.add(data)
  if (!files || !seq || files.every((file) => file.seq === seq && file.conversation === conversation))
    return message
  return { ...message, files: files.map((file) => ({ ...file, conversation, seq })) }
}

/** Applies `placed` to a conversation's newest message. @param {import('./types.js').Conversation} row */
export function lastPlaced(row) {
  const last = row.last && placed(row.last)
  return last === row.last ? row : { ...row, last }
}

/** Applies `placed` to all messages of a transaction. @param {Changes} changes @returns {Changes} */
export const allPlaced = (changes) => ({
  ...changes,
  conversations: changes.conversations?.map(lastPlaced),
  messages: changes.messages?.map((message) => placed(message)),
  outbox: changes.outbox?.map((entry) => placed(entry)),
  items: changes.items?.map(itemPlaced),
  replayed: changes.replayed?.map(itemPlaced),
})

/** @param {import('./types.js').Item} item */
const itemPlaced = (item) =>
  item.message ? { ...item, message: placed(item.message, item.conversation) } : item

/** Fills in default metadata for a pending message's file. @param {FileRef | string} file @returns {Attachment} */
export const pending = (file) => ({
  name: '',
  content_type: ANY_TYPE,
  size: 0,
  ...(typeof file === 'string' ? { id: file } : file),
})

/** The fields that identify a file in a `send` request. @param {Attachment} file */
export const sendable = ({ id, conversation, seq }) => ({ id, conversation, seq })

/** The fields that identify a file in a download request. @param {FileRef} file @param {boolean} [thumbnail] */
export const readable = ({ id, conversation, seq, profile }, thumbnail) => ({
  id,
  conversation,
  seq,
  profile,
  thumbnail: thumbnail || undefined,
})

/** Converts a `picture` to its wire format, a string. @param {string | { id: string } | undefined} picture */
export const pictureText = (picture) =>
  picture && typeof picture === 'object' ? PICTURE + picture.id : picture

/**
 * The file that a `picture` names; `undefined` if it is not a file.
 * @param {string | undefined} picture
 * @param {{ profile: string } | { conversation: string }} owner the user or the conversation whose picture it is
 * @returns {FileRef | undefined}
 */
export const pictureFile = (picture, owner) =>
  picture?.startsWith(PICTURE) ? { ...owner, id: picture.slice(PICTURE.length) } : undefined
