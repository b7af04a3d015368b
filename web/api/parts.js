// Small UI components of the API reference.

import { el } from '../shared/dom.js'

/**
 * An element with a translated UI string.
 * @param {import('./words.js').Word} key @param {string} [classes] @param {'span' | 'h1' | 'h2' | 'h3' | 'p'} [tag]
 */
export const translated = (key, classes, tag = 'span') => el(tag, { class: classes, 'data-text': key })

/** Renders text from the OpenAPI document, which is English only. Backquotes mark code. @param {string} text */
export const prose = (text) =>
  el(
    'span',
    { class: 'prose', lang: 'en' },
    ...text.split('`').map((part, index) => (index % 2 ? el('code', { class: 'code' }, part) : part)),
  )

/** @param {string} method */
export const badge = (method) => el('span', { class: `method ${method.toLowerCase()}` }, method)

/** Renders a path with its parameters highlighted, and line breaks allowed between segments. @param {string} path */
export const route = (path) =>
  el(
    'span',
    { class: 'route code' },
    ...path
      .split(/(?=\/)/)
      .flatMap((part) => [el('wbr'), part.includes('{') ? el('span', { class: 'parameter' }, part) : part]),
  )
