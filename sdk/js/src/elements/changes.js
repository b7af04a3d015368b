// The lines that record changes of a conversation's members, name and state.

import { isChange } from '../items.js'
import { isolate } from './direction.js'
import { sameDay } from './time.js'

/** @typedef {import('../types.js').Message} Message */

/** A line names so many people, and counts the others. */
const MAX_NAMES = 8

/** @type {Map<string | undefined, import('./words.js').Key>} */
const LABELS = new Map([
  ['added', 'changeAdded'],
  ['removed', 'changeRemoved'],
  ['joined', 'changeJoined'],
  ['left', 'changeLeft'],
  ['renamed', 'changeRenamed'],
  ['owner', 'changeOwner'],
  ['archived', 'changeArchived'],
  ['unarchived', 'changeUnarchived'],
])

/** @param {Message} message */
const countOf = ({ data, mentions = [] }) => Number(data?.count) || mentions.length

/** @param {import('./context.js').Context} context @param {Message} message */
export function changeText({ say, locale, nameOf, distinctNameOf }, message) {
  const { sender, data, mentions = [], body = '' } = message
  const names = mentions.slice(0, MAX_NAMES).map(distinctNameOf).map(isolate)
  const others = countOf(message) - names.length
  if (others > 0) names.push(say('changeOthers', { n: others }))
  return say(LABELS.get(data?.change) ?? 'changeOther', {
    name: sender === 'system' ? say('administrator') : nameOf(sender),
    names: new Intl.ListFormat(locale).format(names.length ? names : [nameOf(sender)]),
    title: body,
  })
}

/** The sentence of a join or leave notice that was imported from Slack, or else nothing. @param {Message} message */
export const importedChangeText = ({ system, body = '' }) =>
  (system && /^@(.+ has (joined|left) the (channel|group))$/.exec(body)?.[1]) || ''

/**
 * One line for two consecutive ones, if they say the same about different people.
 * @param {Message} first @param {Message} second @returns {Message | undefined}
 */
export function combined(first, second) {
  if (!isChange(first) || !isChange(second) || first.seq + 1 !== second.seq) return
  const change = second.data?.change ?? ''
  const kinds = first.sender === second.sender ? ['joined', 'left', 'added', 'removed'] : ['joined', 'left']
  if (first.data?.change !== change || !kinds.includes(change) || !sameDay(first, second)) return
  return {
    ...second,
    mentions: [...(first.mentions ?? []), ...(second.mentions ?? [])].slice(0, MAX_NAMES),
    data: { change, count: String(countOf(first) + countOf(second)) },
  }
}
