// The search types and response conversion, shared by the user client and the backend client.

import { withFileRefs } from './attachments.js'

/**
 * `[start, end]` in string indices, for `text.slice(start, end)`. Ranges ascend and do not touch.
 * @typedef {[number, number]} SearchRange
 */

/**
 * @typedef {object} SearchOptions
 * @property {string} [conversation] only in this one
 * @property {boolean} [listed] also in the listed conversations that the user can read without being a member
 * @property {string} [sender] only this user's messages
 * @property {number} [from_ms] only messages sent at or after this time
 * @property {number} [to_ms] only messages sent at or before this time
 * @property {string} [after] the previous page's `next`
 * @property {number} [limit] 1 to 100 hits; 20 by default
 */

/**
 * @typedef {object} SearchHit
 * @property {string} conversation
 * @property {import('./types.js').Message} message
 * @property {SearchRange[]} ranges what matched in `message.body`
 * @property {{ index: number, ranges: SearchRange[] }[]} files what matched in the name of `message.files[index]`
 */

/**
 * @typedef {object} SearchPage
 * @property {SearchHit[]} hits newest first. A page may be short or empty, and still have `more`
 * @property {boolean} more
 * @property {string} [next] the `after` of the next page
 * @property {boolean} complete `false` if matches may be missing, because the node's index is being built or is behind
 */

/**
 * Converts ascending ranges of UTF-8 byte offsets to string indices.
 * @param {string} text @param {SearchRange[]} ranges @returns {SearchRange[]}
 */
function inIndices(text, ranges) {
  let [index, bytes] = [0, 0]
  const indexAt = (/** @type {number} */ offset) => {
    while (bytes < offset && index < text.length) {
      const code = /** @type {number} */ (text.codePointAt(index))
      bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4
      index += code < 0x10000 ? 1 : 2
    }
    return index
  }
  return ranges.map(([start, end]) => [indexAt(start), indexAt(end)])
}

/** @param {SearchPage} response as a node gives it, with ranges of bytes @returns {SearchPage} */
export const searchPage = ({ hits, more, next, complete }) => ({
  hits: hits.map(({ conversation, message, ranges, files = [] }) => ({
    conversation,
    message: withFileRefs({ ...message, conversation }),
    ranges: inIndices(message.body ?? '', ranges),
    files: files.map(({ index, ranges }) => ({
      index,
      ranges: inIndices(message.files?.[index].name ?? '', ranges),
    })),
  })),
  more,
  next,
  complete,
})
