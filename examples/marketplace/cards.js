// Draws offers, polls and link previews. Any member can send any `content_type` and `data`, so they are shown only as text.

import { listingOf } from './listings.js'

/**
 * @typedef {import('roost-im').Message} Message
 * @typedef {object} Actions what the viewer can do; support staff have none
 * @property {string} user
 * @property {(offer: Message, status: string) => void} answer
 * @property {(poll: Message, option: string) => void} vote
 */

export const POLL = 'application/x-poll'

/** Strings become text, never markup. @param {string} tag @param {object} properties @param {(Node | string)[]} children */
export function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties)
  node.append(...children)
  return node
}

/** @param {string} text @param {() => void} onclick */
export const button = (text, onclick) => element('button', { type: 'button', onclick }, text)

/** @param {(Node | string)[]} children */
const card = (...children) => element('div', { className: 'card' }, ...children)

/** @param {Message} offer @param {Actions} [actions] */
function offerCard(offer, actions) {
  const { price, status, buyer } = offer.data ?? {}
  const node = card(element('b', { className: 'price' }, `$${price}`), element('span', {}, `Offer ${status}`))
  if (status !== 'open' || !actions) return node
  const answers =
    actions.user === buyer ? { Withdraw: 'withdrawn' } : { Accept: 'accepted', Decline: 'declined' }
  const buttons = Object.entries(answers).map(([text, answer]) =>
    button(text, () => actions.answer(offer, answer)),
  )
  node.append(element('div', { className: 'line' }, ...buttons))
  return node
}

/** A vote is a reaction, so the chat counts the votes below the card. @param {Message} poll @param {Actions} [actions] */
function pollCard(poll, actions) {
  const options = (poll.data?.options ?? '').split('\n').slice(0, 5)
  const choices = options.map((option) =>
    actions ? button(option, () => actions.vote(poll, option)) : element('span', {}, option),
  )
  return card(element('b', {}, poll.body ?? ''), element('div', { className: 'line' }, ...choices))
}

/** Previews a link to one of the marketplace's own listings. It fetches nothing, and no sender can forge it. @param {Message} message */
function previewCard({ body = '', files }) {
  const address = `${location.origin}/#`
  const listing = listingOf(
    body
      .split(/\s/)
      .find((word) => word.startsWith(address))
      ?.slice(address.length),
  )
  if (!listing || files?.length) return undefined
  const { id, title, price } = listing
  return card(
    element('span', {}, body),
    element('a', { href: address + id, className: 'preview' }, `${title}, $${price}`),
  )
}

/** @param {Message} message @param {Actions} [actions] */
export function cardOf(message, actions) {
  // Only the server sends system messages, so no member can forge an offer.
  if (message.system && message.content_type === 'application/x-offer') return offerCard(message, actions)
  return message.content_type === POLL ? pollCard(message, actions) : previewCard(message)
}
