// Dates, times and durations in the user's locale.

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {{ at_ms: number }} Dated
 */

/** The longest possible day, with a daylight saving change. */
const DAY = 25 * 3_600_000
const DAY_CHECK_MS = 3_000

/** @param {Dated} a @param {Dated} b */
export const sameDay = (a, b) =>
  Math.abs(a.at_ms - b.at_ms) < DAY && new Date(a.at_ms).getDate() === new Date(b.at_ms).getDate()

/** @param {Context} context @param {Dated} message */
export function dayOf({ say, locale }, { at_ms }) {
  const [date, today] = [new Date(at_ms), new Date()]
  if (date.toDateString() === today.toDateString()) return say('today')
  today.setDate(today.getDate() - 1)
  if (date.toDateString() === today.toDateString()) return say('yesterday')
  return date.toLocaleDateString(locale, { dateStyle: 'long' })
}

/** Calls `listener` when the date has changed, until the returned function is called. @param {() => void} listener */
export function onNewDay(listener) {
  let day = new Date().toDateString()
  const check = () => {
    const before = day
    day = new Date().toDateString()
    if (day !== before) listener()
  }
  // A timer set for midnight would be late after the device has slept.
  const timer = setInterval(check, DAY_CHECK_MS)
  return () => clearInterval(timer)
}

/**
 * Formatters cached by locale, since creating one costs more than rendering the rest of a row.
 * @type {Map<string, Intl.DateTimeFormat>}
 */
const formatters = new Map()

/** @param {Context} context @param {Dated} message */
export function timeOf({ locale }, { at_ms }) {
  const formatter = formatters.get(locale) ?? new Intl.DateTimeFormat(locale, { timeStyle: 'short' })
  formatters.set(locale, formatter)
  return formatter.format(at_ms)
}

/** The time if a message is of today, or else its date. @param {Context} context @param {Dated} message */
export function whenOf(context, message) {
  const [date, today] = [new Date(message.at_ms), new Date()]
  if (date.toDateString() === today.toDateString()) return timeOf(context, message)
  const year = date.getFullYear() === today.getFullYear() ? undefined : 'numeric'
  return date.toLocaleDateString(context.locale, { year, month: 'short', day: 'numeric' })
}

/** Minutes and seconds. @param {Context} context @param {number} ms */
export function durationOf({ locale }, ms) {
  const seconds = Math.round(ms / 1_000)
  return `${Math.floor(seconds / 60).toLocaleString(locale)}:${(seconds % 60).toLocaleString(locale, { minimumIntegerDigits: 2 })}`
}

/** An interval in words, such as "30 seconds". @param {{ locale: string }} context @param {number} ms */
export function intervalOf({ locale }, ms) {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 }
  const [unit, length] = Object.entries(units).find(([, length]) => ms % length === 0) ?? ['second', 1_000]
  return (ms / length).toLocaleString(locale, { style: 'unit', unit, unitDisplay: 'long' })
}
