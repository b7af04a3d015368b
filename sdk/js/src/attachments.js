// How files are named in messages, requests and pictures.
//
// A node serves or forwards a file only to a reader who says where it sees the file. So each file of a
// stored message carries that message's place, and needs nothing else to be downloaded or forwarded.

/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Message} Message
 */

/** The media type of a file that names none. */
export const ANY_TYPE = 'application/octet-stream'

/** Begins a `picture` that is a file. */
const PICTURE = 'roost-file:'

/** The `data` of messages that the SDK has handed out, by which `edit` knows that it was not replaced. @type {WeakSet<object>} */
export const handedOut = new WeakSet()

/**
 * The message, with its place in each of its files once the cluster has stored it.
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

/** A file as a pending message shows it. @param {FileRef | string} file @returns {Attachment} */
export const pending = (file) => ({
  name: '',
  content_type: ANY_TYPE,
  size: 0,
  ...(typeof file === 'string' ? { id: file } : file),
})

/** A file as `send` names it. @param {Attachment} file */
export const sendable = ({ id, conversation, seq }) => ({ id, conversation, seq })

/** A file as downloads name it. @param {FileRef} file @param {boolean} [thumbnail] */
export const readable = ({ id, conversation, seq, profile }, thumbnail) => ({
  id,
  conversation,
  seq,
  profile,
  thumbnail: thumbnail || undefined,
})

/** A `picture` as the protocol has it. @param {string | { id: string } | undefined} picture */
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
