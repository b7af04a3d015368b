// The conventions for an assistant's replies, in a message's `data`. See docs/assistant.md.

/**
 * @typedef {Record<string, string>} Data
 * @typedef {{ title: string, url?: string, text?: string }} Source what a reply cites; `text` is an excerpt
 * @typedef {object} Update changes a reply while it streams. Omitted fields stay
 * @property {string} [status] what its writer is doing; an empty string removes it, and so does the reply's end
 * @property {Source[]} [sources]
 * @property {Data} [data] entries to add or replace
 */

/** The reaction that asks a bot to write its reply again. */
export const REGENERATE = '🔄'

export const STATUS = 'roost.status'
export const SOURCES = 'roost.sources'
export const REGENERABLE = 'roost.regenerate'
/** Where Python's `Bot` records what a reply answers. */
const QUESTION = 'roost.question'

/** The limits of `SOURCES`, and of the rest of a message's `data` with its keys. */
const [MAX_SOURCES_BYTES, MAX_DATA_BYTES] = [16_384, 2_048]

/** @param {Data | undefined} data @param {string[]} names @returns {Data} */
export const without = (data, ...names) =>
  Object.fromEntries(Object.entries(data ?? {}).filter(([name]) => !names.includes(name)))

/** The data of a forwarded copy, which no bot writes. @param {Data} [data] */
export const forwarded = (data) => data && without(data, STATUS, REGENERABLE, QUESTION)

/** The data that a reply starts with. @param {{ data?: Data, regenerate?: boolean }} options */
export const firstData = ({ data, regenerate }) => (regenerate ? { ...data, [REGENERABLE]: '1' } : data)

/**
 * The value of `SOURCES`. Only the last ones are left out, so the others keep their numbers.
 * @param {Source[]} sources @param {(text: string) => Uint8Array} encode
 */
function encodeSources(sources, encode) {
  let total = '['.length
  const fitting = sources.filter((source) => {
    // Each entry is followed by a comma or the closing bracket.
    total += encode(JSON.stringify(source ?? null)).length + 1
    return total <= MAX_SOURCES_BYTES
  })
  const excess = sources.length - fitting.length
  if (excess) console.warn(`roost: ${excess} sources were left out: the limit is ${MAX_SOURCES_BYTES} bytes`)
  return fitting.length ? JSON.stringify(fitting) : ''
}

/**
 * A reply's data after an update. A status or sources that do not fit are left out with a warning.
 * @param {Data} before @param {Update} update @param {(text: string) => Uint8Array} encode @returns {Data}
 */
export function updated(before, update, encode) {
  const { status, sources, data } = Object(update)
  if (status === undefined && !sources && !data)
    throw new TypeError('each piece of a stream must be a string, or have `status`, `sources` or `data`')
  const after = { ...before, ...data }
  if (status !== undefined) after[STATUS] = status
  if (sources) after[SOURCES] = encodeSources(sources, encode)
  if (
    after[STATUS] &&
    encode(Object.entries(without(after, SOURCES)).flat().join('')).length > MAX_DATA_BYTES
  ) {
    console.warn(`roost: a status was left out: data can have at most ${MAX_DATA_BYTES} bytes`)
    after[STATUS] = ''
  }
  return without(after, ...[STATUS, SOURCES].filter((name) => !after[name]))
}
