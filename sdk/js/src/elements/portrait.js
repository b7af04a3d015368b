// Renders an avatar: the user's or group's picture, an initial as the fallback, or the host page's custom content.

import { h } from './render.js'

/** @typedef {import('./context.js').Context} Context */

const hide = (/** @type {Event} */ { target }) =>
  void (/** @type {Element} */ (target).setAttribute('hidden', ''))

/**
 * @param {Context} context @param {unknown} slotKey a key that is unique among the avatars on the screen
 * @param {import('./extensions.js').AvatarSubject} subject @param {string} [part]
 */
export function drawAvatar(context, slotKey, subject, part = 'avatar') {
  const { id, title, url } = subject
  const custom = context.outlets.draw(slotKey, context.host.extension('renderAvatar'), subject)
  if (custom) return h('span', { class: 'portrait custom', part }, custom)
  const hue = [...id].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0) * 47) % 360, 0)
  return h(
    'span',
    {
      class: 'portrait',
      part,
      'aria-hidden': 'true',
      style: `--_tint: hsl(${hue} 75% 52%)`,
      'data-initial': /[\p{L}\p{N}]/u.exec(title)?.[0].toUpperCase() ?? '#',
      'data-url': url,
    },
    url && h('img', { key: url, class: 'avatar', alt: '', draggable: 'false', src: url, onerror: hide }),
  )
}

/**
 * A user's name. The mark of a guest or bot stays visible, however long the name is.
 * @param {Context} context @param {string} user @param {string} [prefix]
 */
export function drawName({ say, kindOf, bareNameOf }, user, prefix = '') {
  const [name, kind] = [prefix + bareNameOf(user), kindOf(user)]
  if (!kind) return name
  const mark = h('span', { class: 'kind', part: `kind ${kind}` }, say(kind === 'bot' ? 'bot' : 'guest'))
  return h('span', { class: 'named' }, h('span', {}, name), ' ', mark)
}

/** A user's picture and name, for a row of a list. @param {Context} context @param {string} list @param {string} user @param {string | false} [note] */
export const drawPerson = (context, list, user, note) => [
  drawAvatar(context, `${list} ${user}`, context.personOf(user), 'person-avatar'),
  h(
    'span',
    { class: 'who' },
    h('span', {}, drawName(context, user)),
    note && ' ',
    note && h('small', {}, note),
  ),
]
