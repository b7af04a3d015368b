// Localization: uses the host page's custom labels, or else the built-in English or Chinese ones.

import { isolate } from './direction.js'
import { callHostPage } from './outlets.js'
import * as channels from './words-channels.js'
import { en } from './words-en.js'
import { zh } from './words-zh.js'

/** All built-in labels. */
export const ENGLISH = { ...en, ...channels.en }
const CHINESE = { ...zh, ...channels.zh }

/**
 * @typedef {keyof typeof ENGLISH} Key
 * @typedef {Record<string, string | number>} Values
 * @typedef {(key: Key, values?: Values) => string} Say a text, with `values` for its `{names}`
 * @typedef {{ [key in Key]?: string | ((values: Values) => string) | undefined }} Labels
 */

const isChinese = (/** @type {string} */ locale) => /^zh\b/.test(locale)

/** A valid locale. One without a region takes the browser's, so that `en` has 24 hours in Britain. @param {string} wanted */
export function localeFor(wanted) {
  try {
    const [locale] = Intl.getCanonicalLocales(wanted.replaceAll('_', '-'))
    return (
      navigator.languages.find(
        (preferred) => preferred.startsWith(`${locale}-`) && /^\w+-\w\w$/.test(preferred),
      ) ?? locale
    )
  } catch {
    return 'en'
  }
}

/** The language of the labels. @param {string} locale @param {Labels | undefined} labels */
export const languageOf = (locale, labels) => (labels ? locale : isChinese(locale) ? 'zh-CN' : 'en')

/** @param {string} locale @param {Key} key */
function builtIn(locale, key) {
  if (isChinese(locale)) return CHINESE[key]
  if (/^en\b/.test(locale) || (key !== 'today' && key !== 'yesterday')) return ENGLISH[key]
  const day = new Intl.RelativeTimeFormat(locale, { numeric: 'auto' }).format(key === 'today' ? 0 : -1, 'day')
  return day[0].toLocaleUpperCase(locale) + day.slice(1)
}

/** @param {string} locale @param {Labels | undefined} labels @param {Key} key @param {Values} [values] */
export function translate(locale, labels, key, values = {}) {
  const custom = labels?.[key]
  const text =
    (typeof custom === 'function' ? callHostPage(() => custom(values)) : custom) ?? builtIn(locale, key)
  return String(text).replace(/\{(\w+)\}/g, (whole, name) => isolate(String(values[name] ?? whole)))
}
