// Localization: uses the host page's custom labels, or else the built-in English or Chinese ones.

import { isolate } from './direction.js'
import { guarded } from './outlets.js'
import { en } from './words-en.js'
import { zh } from './words-zh.js'

/**
 * @typedef {keyof typeof en} Key
 * @typedef {Record<string, string | number>} Values
 * @typedef {(key: Key, values?: Values) => string} Say a text, with `values` for its `{names}`
 * @typedef {{ [key in Key]?: string | ((values: Values) => string) | undefined }} Labels
 */

const isChinese = (/** @type {string} */ tag) => /^zh\b/.test(tag)

/** A valid locale. One without a region takes the browser's, so that `en` has 24 hours in Britain. @param {string} wanted */
export function localeFor(wanted) {
  try {
    const [tag] = Intl.getCanonicalLocales(wanted.replaceAll('_', '-'))
    return navigator.languages.find((own) => own.startsWith(`${tag}-`) && /^\w+-\w\w$/.test(own)) ?? tag
  } catch {
    return 'en'
  }
}

/** The language of the labels. @param {string} tag @param {Labels | undefined} labels */
export const languageOf = (tag, labels) => (labels ? tag : isChinese(tag) ? 'zh-CN' : 'en')

/** @param {string} tag @param {Key} key */
function builtIn(tag, key) {
  if (isChinese(tag)) return zh[key]
  if (/^en\b/.test(tag) || (key !== 'today' && key !== 'yesterday')) return en[key]
  const day = new Intl.RelativeTimeFormat(tag, { numeric: 'auto' }).format(key === 'today' ? 0 : -1, 'day')
  return day[0].toLocaleUpperCase(tag) + day.slice(1)
}

/** @param {string} tag @param {Labels | undefined} labels @param {Key} key @param {Values} [values] */
export function translate(tag, labels, key, values = {}) {
  const own = labels?.[key]
  const text = (typeof own === 'function' ? guarded(() => own(values)) : own) ?? builtIn(tag, key)
  return String(text).replace(/\{(\w+)\}/g, (whole, name) => isolate(String(values[name] ?? whole)))
}
