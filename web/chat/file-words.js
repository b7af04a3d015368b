// What the chat page says of files: their kind, their name, a message's files in one line, and why an upload failed.

import { size, visibleName } from '../shared/file.js'
import { say } from './words.js'

/** @typedef {import('/sdk/index.js').Attachment} Attachment */

/** The media types that nodes serve as such; all else is a download. */
const KINDS = /** @type {const} */ ([
  ['picture', /^image\/(png|jpeg|gif|webp|avif)\s*(;|$)/i],
  ['audio', /^audio\/(mp4|x-m4a|mpeg|mp3|aac|wav|x-wav|flac|ogg|webm)\s*(;|$)/i],
  ['video', /^video\/(mp4|quicktime|ogg|webm)\s*(;|$)/i],
])

/** @param {Attachment} file */
export const kindOf = (file) => KINDS.find(([, types]) => types.test(file.content_type))?.[0] ?? 'file'

/** @param {{ name: string }} file */
export const fileName = (file) => visibleName(file) || say('unnamed')

/** @param {Attachment[]} [files] */
export function summaryOf(files = []) {
  if (files.length > 1) return say('files', { n: files.length })
  return files.length ? say(`${kindOf(files[0])}Named`, { name: fileName(files[0]) }) : ''
}

/** @param {File} file @param {{ code?: string, message: string }} error */
export function whyNotUploaded(file, { code, message }) {
  const name = fileName(file)
  // Both limits have the same code.
  const most = code === 'too_large' && /file is longer than (\d+) bytes/.exec(message)?.[1]
  if (most) return say('tooLarge', { name, size: size(Number(most)) })
  if (code === 'too_large' && message.includes('quota')) return say('overQuota', { name })
  return say('uploadFailed', { name, why: message })
}
