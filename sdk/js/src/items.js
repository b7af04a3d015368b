// What the queue's items do to a device's conversations and outbox. Pure: the same items over the
// same state give the same changes, and an item that comes again changes nothing.

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./state.js').State} State
 */

/** So many silent messages are known of a conversation that nobody reads. */
const KEPT = 1_000
/** So many different seconds in which unread messages expire are known of a conversation. */
const ENDS = 200

/** A conversation as the nodes tell it, with what the SDK adds. @param {any} told @param {string} user */
export function conversation(told, user) {
  const last = told.last ? { ...told.last, conversation: told.id } : null
  const other = last && last.sender !== user && !last.system ? last.sender : undefined
  /** @type {Conversation} */
  const row = {
    ...told,
    last,
    with: told.with ?? (told.kind === 'direct' ? other : undefined),
    seen: 0,
    typing: [],
    active_ms: last?.at_ms ?? 0,
    reads: {},
    from: last ? last.seq : told.tail && told.tail + 1,
    recalled: [],
    mentions: told.mentions ?? 0,
    mentioned: [],
    rank_ms: told.active_at_ms ?? last?.at_ms ?? 0,
    // The newest message says itself when it expires.
    ends_known: told.unread === (last && last.seq > told.read && counts(last, user) ? 1 : 0),
  }
  row.ends_known ||= told.active_at_ms !== undefined
  if (row.unread || row.mentions) addEnds(row, [last ?? {}, { expires_at_ms: told.stale_at_ms }])
  if (keptTo(row) && row.from > 1) row.review = true
  return titled(row)
}

/** Whether it is the direct conversation that `to` addresses, and not one with a backend's key. @param {Conversation} row */
export const isPair = ({ kind, terms }) => kind === 'direct' && !terms?.managed

/** Its place in the list: higher is further up. @param {Conversation} row */
export const rank = (row) => row.rank_ms ?? row.active_ms

/** Up to which message the device may hold the only copy. @param {Conversation} row */
export const keptTo = (row) => (row.retention === 'until_delivered' ? Infinity : (row.kept_to ?? 0))

/** Whether a message counts while it is unread. @param {Message} message @param {string} user */
export const counts = ({ sender, silent, system, notify = false }, user) =>
  sender !== user && !silent && (!system || notify)

/**
 * Whether a message counts in `mentions` while it is unread. A quiet reply does so only for those whom it alerts.
 * @param {Message} message @param {string} user
 */
export const alerts = (message, user) =>
  counts(message, user)
    ? Boolean(message.mention_all || message.mentions?.includes(user))
    : message.sender !== user && Boolean(message.alerts?.includes(user))

/** Whether a message records a change of its conversation. A member can send that type, but not with `system`. @param {Message} message */
export const isChange = ({ system, content_type }) =>
  Boolean(system) && content_type === 'application/vnd.roost.change'

/** What a conversation adds to a badge. One that was marked as unread counts at least one. @param {Conversation | undefined} row */
export const unreadOf = (row) => row?.unread || Number(row?.marked_unread ?? false)

/** Notes when unread messages expire. @param {Conversation} row @param {{ expires_at_ms?: number }[]} messages @param {number} [now] */
export function addEnds(row, messages, now = 0) {
  const ends = new Set(row.ends)
  for (const { expires_at_ms: end = 0 } of messages) if (end > now) ends.add(Math.ceil(end / 1_000) * 1_000)
  if (ends.size) row.ends = [...ends].sort((a, b) => a - b).slice(0, ENDS)
}

/** @param {Conversation} row */
function titled(row) {
  row.title = row.name ?? row.with ?? (Object.keys(row.reads).join(', ') || row.id)
  return row
}

/** Others have read so far. @param {Conversation} row @param {Record<string, number>} reads */
export function readBy(row, reads) {
  row.reads = { ...row.reads }
  for (const [user, seq] of Object.entries(reads)) row.reads[user] = Math.max(seq, row.reads[user] ?? 0)
  const known = Object.values(row.reads)
  const others = row.kind === 'direct' ? 1 : (row.member_count ?? Infinity) - 1
  // A message that all had read stays read when somebody joins.
  if (known.length && known.length >= others) row.seen = Math.min(...known)
  else if (!others) row.seen = 0
  return titled(row)
}

/** What only `conversation` items tell of; the others tell of all else. @type {(keyof Conversation)[]} */
const SHOWN = [
  'name',
  'role',
  'picture',
  'data',
  'version',
  'terms',
  'may',
  'label',
  'pins',
  'muted_until_ms',
  'notifications',
  'mentions_only',
  'pinned',
  'hidden',
  'marked_unread',
  'cleared_to',
  'retention',
  'new_ttl_ms',
  'delivered_to',
]

/** Takes over what the nodes show of it now. @param {Conversation} row @param {any} told */
function show(row, told) {
  if (row.retention === 'until_delivered' && told.retention !== row.retention) row.kept_to = told.tail
  row.review = true
  Object.assign(row, Object.fromEntries(SHOWN.map((name) => [name, told[name]])))
  const { cleared_to = 0 } = row
  // There is nothing older to ask for.
  if (row.from <= cleared_to + 1) row.from = 0
  if (row.last && row.last.seq <= cleared_to) row.last = null
  titled(row)
}

/**
 * Which conversations these items name that the device does not know.
 * @param {State} state
 * @param {Item[]} items
 */
export function unknown(state, items) {
  /** @type {Set<string>} */
  const ids = new Set()
  for (const { conversation: id, change } of items) {
    if (id && change !== 'left' && change !== 'removed' && !state.conversations.has(id)) ids.add(id)
  }
  return ids
}

/** Whether an item ends the user's own membership. @param {Item} item @param {string} user */
const leaves = (item, user) => item.kind === 'member' && item.user === user && item.change !== 'joined'

/**
 * Cuts items into runs that can each be one transaction: a conversation that the user left is removed
 * before the user joins it again.
 * @param {Item[]} items
 * @param {string} user
 */
export function runs(items, user) {
  /** @type {Item[][]} */
  const all = [[]]
  const left = new Set()
  for (const item of items) {
    if (item.conversation && left.has(item.conversation)) {
      all.push([])
      left.clear()
    }
    if (leaves(item, user)) left.add(item.conversation)
    all[all.length - 1].push(item)
  }
  return all
}

/**
 * @param {State} state
 * @param {Item[]} items in order, all newer than the state
 * @param {Conversation[]} found conversations that the state does not have yet
 * @param {Message[]} reacted stored messages that items tell reactions to
 * @param {Map<string, object>} shown conversations as they are now, of which items say that they changed
 * @returns {Changes}
 */
export function takeOver(state, items, found, reacted, shown) {
  const rows = new Map(found.map((row) => [row.id, row]))
  /** @type {Set<string>} */
  const gone = new Set()
  /** @type {Map<string, Message>} */
  const messages = new Map()
  /** @type {Map<string, { conversation: string, seq: number }>} */
  const recalled = new Map()
  const after = items[items.length - 1].seq
  const settled = state.lanes
    .all('answered operations')
    .filter(({ seq }) => seq <= after)
    .map(({ place }) => place)
  const begins = beginnings(items)
  const stored = new Map(reacted.map((message) => [key(message), message]))
  for (const row of found) {
    const known = state.conversations.get(row.id)
    if (known && keptTo(known)) row.kept_to = Math.min(keptTo(known), row.tail)
    // From the first one here on, the queue brings all of its messages.
    const first = begins.get(row.id) ?? Infinity
    row.from = Math.min(row.from, first)
    row.ends_known ||= first <= row.read + 1
    if (row.last && row.last.seq < first) messages.set(key(row.last), row.last)
  }

  for (const item of items) {
    const id = item.conversation ?? ''
    // An own message that was recalled or has expired does not come back as a message.
    if (item.kind === 'expired' || item.kind === 'recall')
      for (const { place, seq, conversation } of state.lanes.all('answered messages'))
        if (!id || (conversation === id && seq === item.message?.seq)) settled.push(place)
    const sent =
      item.message?.sender === state.user
        ? state.lanes.all(`message ${item.message.client_id}`).pop()
        : undefined
    if (sent && item.kind === 'message') settled.push(sent.place)
    if (leaves(item, state.user)) {
      gone.add(id)
      rows.delete(id)
      continue
    }
    const known = rows.get(id) ?? state.conversations.get(id)
    if (!known || gone.has(id)) continue
    const row = { ...known }
    rows.set(id, row)
    const message = item.message && { ...item.message, conversation: id }
    if (message) row.rank_ms = Math.max(rank(row), message.at_ms)
    const isCleared = (message?.seq ?? Infinity) <= (row.cleared_to ?? 0)
    if (item.kind === 'message' && message) {
      if (!isCleared) messages.set(key(message), message)
      // These items reach up to what is stored.
      if (message.seq >= row.from - 1) row.from = Math.min(row.from, begins.get(id) ?? row.from)
      wrote(row, message, state.user)
      if (sent) {
        row.with ??= sent.to
        titled(row)
      }
    } else if (item.kind === 'edit' && message) {
      if ((message.seq >= row.from || keptTo(row)) && !isCleared) messages.set(key(message), message)
      if (row.last?.seq === message.seq) row.last = message
      edited(row, message, state.user)
    } else if (item.kind === 'recall' && message) {
      messages.delete(key(message))
      recalled.set(key(message), { conversation: id, seq: message.seq })
      tookBack(row, message, state.user)
      row.review = true
    } else if (item.kind === 'reaction' && item.reaction) {
      const place = key({ conversation: id, seq: item.reaction.seq })
      const old = messages.get(place) ?? stored.get(place)
      if (old) messages.set(place, react(old, item.reaction, state.user))
      if (row.last?.seq === item.reaction.seq) row.last = react(row.last, item.reaction, state.user)
    } else if (item.kind === 'read' && item.read) {
      if (item.read.user === state.user) {
        if (item.read.seq >= row.read) row.unconfirmed = undefined
        readUpTo(row, item.read.seq)
        row.review ||= item.read.seq < row.tail
      } else readBy(row, { [item.read.user]: item.read.seq })
    } else if (item.kind === 'conversation') {
      if (shown.has(id)) show(row, shown.get(id))
    } else if (item.kind === 'member' && item.user === state.user) {
      // Joining counts as activity; nobody says when it was.
      row.rank_ms = rank(row)
      if (!state.conversations.has(id)) row.active_ms = Math.max(row.active_ms, newest(state, rows) + 1)
    } else if (item.kind === 'member') {
      row.member_count = row.member_count && row.member_count + (item.change === 'joined' ? 1 : -1)
      row.review = true
      row.reads = { ...row.reads }
      if (item.change !== 'joined') delete row.reads[item.user ?? '']
      readBy(row, {})
    }
  }
  return {
    conversations: [...rows.values()],
    gone: [...gone],
    messages: [...messages.values()],
    recalled: [...recalled.values()],
    settled,
    items,
  }
}

/** The messages from others that a transaction's items have brought. @param {Changes} changes @param {string} user */
export function newMessages({ items = [], messages = [] }, user) {
  const brought = items.filter(({ kind }) => kind === 'message')
  const keys = new Set(
    brought.map(({ conversation = '', message }) => key({ conversation, seq: message?.seq ?? 0 })),
  )
  return messages.filter((message) => message.sender !== user && keys.has(key(message)))
}

/** When somebody last did something. @param {State} state @param {Map<string, Conversation>} rows */
const newest = (state, rows) =>
  [...state.conversations.values(), ...rows.values()].reduce((ms, row) => Math.max(ms, row.active_ms), 0)

/** From where on the items have all messages of a conversation. @param {Item[]} items */
function beginnings(items) {
  /** @type {Map<string, number>} */
  const begins = new Map()
  for (const { conversation: id = '', kind, count = 1, message } of items) {
    if (count > 1) begins.delete(id)
    else if (kind === 'message' && message && !begins.has(id)) begins.set(id, message.seq)
  }
  return begins
}

/** @param {{ conversation: string, seq: number }} message */
const key = ({ conversation, seq }) => `${conversation} ${seq}`

/**
 * A message as it is after somebody's reaction.
 * @param {Message} message
 * @param {NonNullable<Item['reaction']>} reaction
 * @param {string} reader
 * @returns {Message}
 */
export function react(message, { user, text, on, count }, reader) {
  const reactions = [...(message.reactions ?? [])]
  const at = reactions.findIndex((one) => one.text === text)
  const mine = user === reader ? on : reactions[at]?.mine
  const now = count ? [{ text, count, ...(mine && { mine }) }] : []
  reactions.splice(at < 0 ? reactions.length : at, 1, ...now)
  return { ...message, reactions }
}

/** @param {Conversation} row @param {Message} message @param {string} user */
function wrote(row, message, user) {
  row.typing = row.typing.filter((typist) => typist !== message.sender)
  // A message moves its sender's read position only if that has reached the one before.
  const read = message.sender === user ? row.read : (row.reads[message.sender] ?? row.seen)
  // This device's newest read position may have reached the server after the message.
  const isHeld = message.sender === user && (row.marked_unread || row.unconfirmed)
  const advances = read === message.seq - 1 && !isHeld && !isChange(message)
  // The sender of a system message, or an incoming webhook's bot, need not be a member.
  const hasUnknownMembers = Object.keys(row.reads).length < (row.member_count ?? Infinity) - 1
  const isMember =
    message.sender === row.with || message.sender in row.reads || (!message.system && hasUnknownMembers)
  if (message.sender !== user && isMember) {
    readBy(row, { [message.sender]: advances ? message.seq : read })
    if (row.kind === 'direct') row.with ??= message.sender
    titled(row)
  }
  const [isCounted, isMention] = [counts(message, user), alerts(message, user)]
  if (message.expires_at_ms && message.seq > row.read && (isCounted || isMention)) addEnds(row, [message])
  if (message.seq <= row.tail) {
    // The server counted it already, but not beside those that only this device has.
    if (keptTo(row)) row.review = true
    // Its answer may have had this message, but the read mark from before.
    if (message.sender === user && message.seq > row.read) {
      if (advances) readUpTo(row, message.seq)
      row.review = true
    }
    return
  }
  row.tail = message.seq
  row.hidden = undefined
  row.last = message
  row.active_ms = Math.max(row.active_ms, message.at_ms)
  if (message.sender === user) {
    if (advances) return readUpTo(row, message.seq)
    row.review = true
  }
  // An own message can be read as soon as it is answered, before those below it have come.
  if (message.seq <= row.read) return
  if (isCounted) row.unread += 1
  else row.recalled = [...row.recalled.slice(-KEPT), message.seq]
  if (!isMention) return
  row.mentions += 1
  row.mentioned = [...row.mentioned, message.seq]
}

/** An edit may add or remove a mention. @param {Conversation} row @param {Message} message @param {string} user */
function edited(row, message, user) {
  if (message.seq <= row.read || message.sender === user) return
  // Only the server knows which messages it had counted.
  if (alerts(message, user)) row.review ||= !row.mentioned.includes(message.seq)
  else if (row.mentions) {
    forgetMentions(row, (seq) => seq === message.seq)
    row.review = true
  }
}

/** @param {Conversation} row @param {Message} message @param {string} user */
function tookBack(row, message, user) {
  // The first item about a message that was taken back while this device was away is a recall too.
  const counted = message.seq <= row.tail && message.seq > row.read && !row.recalled.includes(message.seq)
  if (counted && message.sender !== user) row.unread = Math.max(0, row.unread - 1)
  if (message.seq > row.read && !row.recalled.includes(message.seq))
    row.recalled = [...row.recalled, message.seq]
  if (message.seq > row.tail) row.hidden = undefined
  row.tail = Math.max(row.tail, message.seq)
  if (row.last?.seq === message.seq) row.last = null
  forgetMentions(row, (seq) => seq === message.seq)
}

/** Mentions that were read or taken back no longer count. @param {Conversation} row @param {(seq: number) => boolean} gone */
function forgetMentions(row, gone) {
  const left = row.mentioned.filter((seq) => !gone(seq))
  const mentions = row.mentions - row.mentioned.length + left.length
  const most = row.terms?.quiet_threads ? row.tail - row.read : row.unread
  row.mentions = Math.max(0, Math.min(mentions, most))
  row.mentioned = left
}

/** @param {Conversation} row @param {number} seq */
export function readUpTo(row, seq) {
  row.marked_unread = undefined
  if (seq <= row.read) return
  row.read = seq
  row.recalled = row.recalled.filter((taken) => taken > seq)
  row.unread = Math.min(row.unread, Math.max(0, row.tail - seq - row.recalled.length))
  forgetMentions(row, (mentioned) => mentioned <= seq)
  if (seq >= row.tail) Object.assign(row, { ends: undefined, ends_known: true })
}

/** An item that stands for many does not say what these were: what is stored has holes from here on. @param {Item} item */
export const isSkipped = ({ kind, count = 1 }) => count > 1 && kind !== 'expired'
