// Local files: attachments that are passed to `send` before they are uploaded. The store keeps a copy of each for as
// long as its outbox entry exists.

import { pendingFile } from './attachments.js'
import { RoostError } from './errors.js'
import { randomId } from './random.js'
import { describe } from './upload.js'

/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./device.js').Device} Device
 */

/** The limits for one local file and for all in the outbox, in bytes, and for the files of one message. */
const [MAX_FILE, MAX_TOTAL, MAX_COUNT] = [100 * 2 ** 20, 256 * 2 ** 20, 10]

/** Whether a file exists only in the outbox so far. @param {{ id: string }} file */
export const isLocal = ({ id }) => /^local-/.test(id)

/**
 * Whether a file passed to `send` is already uploaded. An `id` is no proof, since some pickers' results have one too.
 * @param {any} file
 */
export const isUploaded = (file) =>
  typeof file === 'string' ||
  Boolean(file?.id && !isLocal(file) && (file.content_type || !(file.uri ?? file.path ?? file.tempFilePath)))

/** The name of a file's or its thumbnail's copy in the store. @param {{ id: string }} file @param {boolean} [thumbnail] */
const copyName = ({ id }, thumbnail) => (thumbnail ? `${id}-thumbnail` : id)

/** A file's extension with its dot, which the players of phones need. @param {string} [name] */
export const extensionOf = (name = '') => /\.[a-z][a-z\d]{0,7}$|\.3gp$/i.exec(name)?.[0] ?? ''

/** @param {import('./platform.js').Platform} platform @param {import('./types.js').FileData} data */
export async function bytesOf(platform, data) {
  const content = await platform.content(data)
  return new Uint8Array(
    content.size ? await content.slice(0, content.size).arrayBuffer() : new ArrayBuffer(0),
  )
}

/** @param {{ files?: Attachment[] }} entry */
export const localFiles = ({ files = [] }) => files.filter(isLocal)

/** Opens the stored copy of a local file. @param {Device} device @param {{ id: string }} wanted @param {boolean} [thumbnail] */
export async function openCopy(device, { id }, thumbnail) {
  const storage = await device.storage()
  for (const entry of device.state.lanes.all('files')) {
    const file = entry.files?.find((file) => file.id === id)
    const data = file && (await storage.file(entry.place, copyName(file, thumbnail)))
    if (data) return { file, data, type: (thumbnail && file.thumbnail_type) || file.content_type }
  }
  throw new RoostError('unreadable', 'the file is no longer in the outbox')
}

/** A stored local file with its upload options. @param {Device} device @param {{ id: string }} wanted */
export async function reopen(device, wanted) {
  const { file, data } = await openCopy(device, wanted)
  const thumbnail = file.thumbnail ? (await openCopy(device, file, true)).data : /** @type {const} */ (false)
  return { ...file, content: data, thumbnail }
}

/**
 * Measures a message's files, and checks the limits.
 * @param {Device} device @param {any[]} inputs as `send` takes them
 * @returns {Promise<{ files: Attachment[], copies: import('./types.js').Copies }>}
 */
export async function prepare(device, inputs) {
  const { platform, state } = device
  if (!(await device.storage()).store.file)
    throw new RoostError('unsupported', 'this store keeps no files: upload them first')
  if (inputs.length > MAX_COUNT)
    throw new RoostError('too_large', `a message can have at most ${MAX_COUNT} files`)
  let total = state.lanes
    .all('files')
    .flatMap(localFiles)
    .reduce((sum, { size }) => sum + size, 0)
  const [files, copies] = [/** @type {Attachment[]} */ ([]), new Map()]
  for (const input of inputs) {
    if (isUploaded(input)) {
      files.push(pendingFile(input))
      continue
    }
    const isStored = isLocal(input)
    const options = isStored ? await reopen(device, input) : input.content ? input : { content: input }
    const content = await platform.content(options.content)
    if (content.size > MAX_FILE)
      throw new RoostError('too_large', `the file is longer than ${MAX_FILE} bytes`)
    total += content.size
    if (total > MAX_TOTAL) throw new RoostError('outbox_full', 'too many files are waiting to be sent')
    const { about, thumbnail, thumbnail_type } = await describe(platform, content, options)
    const id = `local-${randomId(platform)}${extensionOf(about.name)}`
    // A file copied from another outbox entry needs its own upload, since discarding that entry deletes the entry's
    // upload.
    const client_id = (!isStored && options.client_id) || id
    files.push({
      id,
      ...about,
      size: content.size,
      client_id,
      ...(thumbnail && { thumbnail: true, thumbnail_type }),
    })
    copies.set(id, content)
    if (thumbnail) copies.set(copyName({ id }, true), thumbnail)
  }
  return { files, copies }
}
