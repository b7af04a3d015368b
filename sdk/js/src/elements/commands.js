// The ways from one conversation to another that a list offers in its menu, and by keys.

import { openBrowse } from './browse.js'
import { openNewChannel } from './channel-form.js'
import { mayBrowse } from './channels.js'
import { openFormDialog } from './controls.js'
import { el } from './dom.js'
import { openSwitcher } from './switcher.js'
import { needsReading } from './unread.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {object} List
 * @property {(target: import('../roost.js').Target) => void} open also moves the focus there
 * @property {(row: Conversation) => boolean} isOpen
 * @property {(text: string) => void} tell shows a short notice
 */

/** @param {Context} context where dialogs open @param {List} list */
export function commandsFor(context, list) {
  const { client, say } = context
  const newChannel = (name = '') => openNewChannel(context, name, list.open)

  /** Muted conversations come only when no other is unread. @param {1 | -1} step */
  function openUnread(step) {
    const rows = step > 0 ? context.listed() : [...context.listed()].reverse()
    const at = rows.findIndex(list.isOpen)
    const unread = [...rows.slice(at + 1), ...rows.slice(0, Math.max(0, at))].filter(needsReading)
    const isWanted = (/** @type {Conversation} */ row) => row.notifications !== false || row.mentions > 0
    const next = unread.find(isWanted) ?? unread[0] ?? (at >= 0 && needsReading(rows[at]) && rows[at])
    if (next) list.open({ conversation: next.id })
    else list.tell(say('nothingUnread'))
  }

  function markAllRead() {
    // What arrives while the question is shown stays unread.
    const rows = context.listed().filter(needsReading)
    if (!rows.length) return list.tell(say('nothingUnread'))
    const fields = [el('p', {}, say('markAllReadText', { n: rows.length }))]
    openFormDialog(
      context,
      { title: say('markAllRead'), action: say('markAllRead'), fields, worksOffline: true },
      () => Promise.all(rows.map(({ id, tail }) => client.read({ conversation: id, seq: tail }))),
    )
  }

  return {
    goTo: () => openSwitcher(context, list.open),
    browseChannels: () => mayBrowse(context) && openBrowse(context, { open: list.open, create: newChannel }),
    newChannel,
    nextUnread: () => openUnread(1),
    previousUnread: () => openUnread(-1),
    markAllRead,
  }
}
