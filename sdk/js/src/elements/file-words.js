// User-facing texts for files: their kind, name and size, a one-line summary, and upload errors.

import { causeText } from './error-words.js'
import { size, visibleName } from './file.js'
import { en } from './words-en.js'
import { zh } from './words-zh.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./words.js').Say} Say
 */

/** The media types that nodes serve inline. Anything else is a download. */
const KINDS = /** @type {const} */ ([
  ['picture', /^image\/(png|jpeg|gif|webp|avif)\s*(;|$)/i],
  ['audio', /^audio\/(mp4|x-m4a|mpeg|mp3|aac|wav|x-wav|flac|ogg|webm)\s*(;|$)/i],
  ['video', /^video\/(mp4|quicktime|ogg|webm)\s*(;|$)/i],
])

/** @param {{ content_type: string }} file */
export const kindOf = (file) => KINDS.find(([, types]) => types.test(file.content_type))?.[0] ?? 'file'

/** Whether a file has the name that the composer gives a recording. @param {Say} say @param {{ name: string }} file */
export const isVoice = (say, { name }) =>
  [say('voiceMessage'), en.voiceMessage, zh.voiceMessage].includes(
    /^(.+)\.(webm|m4a|ogg)$/.exec(name)?.[1] ?? '',
  )

/** @param {Say} say @param {{ name: string }} file */
export const fileName = (say, file) =>
  isVoice(say, file) ? say('voiceMessage') : visibleName(file) || say('unnamed')

/** @param {Say} say @param {number} bytes */
export const sizeOf = (say, bytes) => say('fileSize', { size: size(bytes), bytes })

/** @param {Say} say @param {Attachment[]} [files] */
export function summaryOf(say, files = []) {
  if (files.length > 1) return say('files', { n: files.length })
  if (files.length && isVoice(say, files[0])) return say('voiceMessage')
  return files.length ? say(`${kindOf(files[0])}Named`, { name: fileName(say, files[0]) }) : ''
}

/** @param {Say} say @param {File} file @param {import('../errors.js').RoostError} error */
export function uploadErrorText(say, file, error) {
  const name = fileName(say, file)
  const maxBytes = error.values?.max_bytes
  if (maxBytes) return say('tooLarge', { name, size: sizeOf(say, maxBytes) })
  if (error.reason === 'over_quota') return say('overQuota', { name })
  return say('uploadFailed', { name, why: causeText(say, error) })
}
