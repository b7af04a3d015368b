// The drafts of conversations and threads. They are stored under the key and in the form that the elements use.

/**
 * @typedef {import('./types.js').Draft} Draft
 * @typedef {object} StoredDraft
 * @property {string} [body]
 * @property {number} [answered] the `seq` of the message being replied to; not a copy, which would survive a recall
 * @property {[user: string, name: string][]} [mentions]
 * @property {import('./types.js').Attachment[]} [files] those whose upload is complete
 * @property {{ seq: number, body?: string, version?: number, mentions?: [string, string][] }} [edit] an edit; once the user has changed the text, with
 *   that text and the message's version at that moment
 * @property {number} [unreadFrom] the message that the user marked as unread
 * @property {number} [restores] the position's when it was written
 */

/** @param {{ conversation?: string, to?: string, thread?: number }} target */
export const draftKey = ({ conversation, to, thread }) => JSON.stringify({ conversation, to, thread })

/** The target of a key from `draftKey`; none for an application's own key. @param {string} key @returns {{ conversation?: string, to?: string, thread?: number } | undefined} */
export function targetOfKey(key) {
  try {
    const target = JSON.parse(key)
    return (target.conversation || target.to) && draftKey(target) === key ? target : undefined
  } catch {
    return undefined
  }
}

/** A draft after a restore, when a `seq` may name another message. An edit becomes plain text. @param {StoredDraft} draft @returns {StoredDraft} */
export const withoutPlaces = ({ body, edit, mentions, files }) => ({
  body: [body, edit?.body].filter(Boolean).join('\n'),
  mentions,
  files: files?.filter(({ seq }) => !seq),
})

/** @param {unknown} stored @param {number} now the position's `restores` @returns {StoredDraft | undefined} */
export function current(stored, now) {
  if (!stored) return
  const { restores = 0, ...draft } = /** @type {StoredDraft} */ (stored)
  return restores === now ? draft : withoutPlaces(draft)
}

/** @param {Draft} [draft] @returns {StoredDraft | undefined} */
export function toStored({ body, reply_to, edit } = {}) {
  if (edit) return { edit: { seq: edit, body } }
  if (body || reply_to) return { body, answered: reply_to }
}

/** @param {StoredDraft} [stored] @returns {Draft | undefined} */
export function fromStored({ body, answered, edit } = {}) {
  if (edit) return { body: edit.body ?? '', edit: edit.seq }
  if (body || answered) return { body: body ?? '', ...(answered && { reply_to: answered }) }
}
