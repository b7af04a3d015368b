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
export function withFileRefs(message, conversation = message.conversation) {
  const { files, seq, data } = message
  if (data) handedOut.add(data)
  if (!files || !seq || files.every((file) => file.seq === seq && file.conversation === conversation))
    return message
  return { ...message, files: files.map((file) => ({ ...file, conversation, seq })) }
}

/** @param {import('./types.js').Conversation} row */
export function rowWithFileRefs(row) {
  const last = row.last && withFileRefs(row.last)
  return last === row.last ? row : { ...row, last }
}

/** @param {Changes} changes @returns {Changes} */
export const changesWithFileRefs = (changes) => ({
  ...changes,
  conversations: changes.conversations?.map(rowWithFileRefs),
  messages: changes.messages?.map((message) => withFileRefs(message)),
  outbox: changes.outbox?.map((entry) => withFileRefs(entry)),
  items: changes.items?.map(itemWithFileRefs),
  replayed: changes.replayed?.map(itemWithFileRefs),
})

/** @param {import('./types.js').Item} item */
const itemWithFileRefs = (item) =>
  item.message ? { ...item, message: withFileRefs(item.message, item.conversation) } : item

/** @param {FileRef | string} file @returns {Attachment} */
export const pendingFile = (file) => ({
  name: '',
  content_type: ANY_TYPE,
  size: 0,
  ...(typeof file === 'string' ? { id: file } : file),
})

/** @param {Attachment} file */
export const sendFields = ({ id, conversation, seq }) => ({ id, conversation, seq })

/** @param {FileRef} file @param {boolean} [thumbnail] */
export const downloadFields = ({ id, conversation, seq, profile }, thumbnail) => ({
  id,
  conversation,
  seq,
  profile,
  thumbnail: thumbnail || undefined,
})

/** @param {string | { id: string } | undefined} picture */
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
