// User-facing texts for errors, chosen by their reason or else their code. A node's message is for developers.

/**
 * @typedef {import('./words.js').Key} Key
 * @typedef {import('./words.js').Say} Say
 * @typedef {{ code?: unknown, reason?: string, message?: string }} Failure
 */

/** @type {Record<string, Key>} */
const REASONS = {
  limit_reached: 'whyLimit',
  slow_mode: 'whySlowMode',
  muted: 'youAreMuted',
  banned: 'whyBanned',
  archived: 'whyArchived',
  guest: 'whyGuest',
  needs_hub: 'whyNeedsHub',
  refused_by_hub: 'whyHubRefused',
  reply_stopped: 'whyReplyEnded',
  reply_restarted: 'whyReplyEnded',
  uploads_off: 'noFiles',
  file_too_large: 'whyTooLarge',
  over_quota: 'whyQuota',
  search_no_word: 'searchNoWord',
  search_short_prefix: 'searchPrefix',
  search_dates: 'searchDates',
}

/** @type {Record<string, Key>} */
const CODES = {
  bad_request: 'whyInvalid',
  unauthorized: 'unauthorized',
  forbidden: 'whyForbidden',
  blocked: 'whyBlocked',
  not_a_member: 'notMember',
  not_found: 'unavailable',
  too_large: 'whyTooLarge',
  rate_limited: 'whyLimit',
  storage: 'whyStorage',
  outbox_full: 'whyStorage',
}

/** The text for an error's reason, if it has one. A filter writes its own. @param {Say} say @param {Failure} error */
export const reasonText = (say, { reason = '', message }) =>
  reason === 'filtered' ? message : REASONS[reason] && say(REASONS[reason])

/** Why something failed. An error without a code is the host page's, and has its own text. @param {Say} say @param {Failure} error */
export const causeText = (say, error) =>
  typeof error.code === 'string'
    ? reasonText(say, error) || say(CODES[error.code] ?? 'whyOther')
    : (error.message ?? String(error))

/** The error of an entry of the outbox. @param {{ error?: string, error_reason?: string, error_message?: string }} entry */
export const errorOf = (entry) => ({
  code: entry.error,
  reason: entry.error_reason,
  message: entry.error_message,
})
