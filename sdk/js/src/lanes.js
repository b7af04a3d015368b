// An index of outbox entries, so that a change costs the same however many entries wait.
//
// An entry's lane depends on the conversations: `to: 'bob'` joins the lane of the direct conversation once that is
// known. So entries are kept by their address, which never changes, and each query merges the lane's few addresses.

/**
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./state.js').Target} Target
 * @typedef {{ conversation: string, to: string, groups: Groups }} Address the entries with the same `conversation` and `to`
 */

/** @param {Outgoing} entry */
export const withdraws = ({ operation }) => operation === 'recall' || operation === 'leave'

/** The groups of its lane that an entry is in. @param {Outgoing} entry */
function groupsInLane(entry) {
  const { seq, error, operation, fields, limited } = entry
  if (error) return ['refused']
  const names = operation ? ['operations', operation, `amends ${fields?.seq}`] : ['messages']
  if (!seq) names.push(withdraws(entry) ? 'waiting withdrawals' : 'waiting writes')
  else if (!operation) names.push('answered messages')
  if (limited) names.push('limited')
  return names
}

/** The groups of the whole outbox that an entry is in. @param {Outgoing} entry */
function groupsOverall({ seq, error, operation, client_id, files }) {
  const names = operation ? [] : [`message ${client_id}`]
  if (seq) names.push(operation ? 'answered operations' : 'answered messages')
  if (error && operation) names.push('refused operations')
  if (files) names.push('files')
  return names
}

/** @param {Outgoing} a @param {Outgoing} b */
export const byPlace = (a, b) => a.place - b.place

/** Entries in the order of their places. Adding the last one and removing the first one move no others. */
class Queue {
  /** @type {Outgoing[]} */
  entries = []
  /** The entries before this index have been removed. */
  start = 0

  /** @param {Outgoing} entry */
  put(entry) {
    const at = this.#indexOf(entry)
    if (this.entries[at]?.place === entry.place) this.entries[at] = entry
    else this.entries.splice(at, 0, entry)
  }

  /** @param {Outgoing} entry one that it has */
  remove(entry) {
    const at = this.#indexOf(entry)
    if (at > this.start) this.entries.splice(at, 1)
    else this.start += 1
    if (2 * this.start < this.entries.length) return
    this.entries = this.entries.slice(this.start)
    this.start = 0
  }

  /** Binary search: an entry's index, or its insertion point. @param {Outgoing} entry */
  #indexOf({ place }) {
    let [from, to] = [this.start, this.entries.length]
    while (from < to) {
      const middle = (from + to) >> 1
      if (this.entries[middle].place < place) from = middle + 1
      else to = middle
    }
    return from
  }
}

/** Queues by name. None is empty. */
class Groups {
  /** @type {Map<string, Queue>} */
  queues = new Map()

  /** @param {(entry: Outgoing) => string[]} namesOf @param {Outgoing} [old] @param {Outgoing} [entry] */
  replace(namesOf, old, entry) {
    const names = entry ? namesOf(entry) : []
    for (const name of old ? namesOf(old) : []) {
      const queue = this.queues.get(name)
      if (old && !names.includes(name)) queue?.remove(old)
      if (!queue?.entries.length) this.queues.delete(name)
    }
    for (const name of names) {
      const queue = this.queues.get(name) ?? new Queue()
      if (entry) queue.put(entry)
      this.queues.set(name, queue)
    }
  }

  /** @param {string} name */
  all(name) {
    const queue = this.queues.get(name)
    return queue ? queue.entries.slice(queue.start) : []
  }
}

/** The entries of one lane, by the names of `groupsInLane`. It is valid until the next change. */
class Lane {
  /** @param {Address[]} addresses */
  constructor(addresses) {
    this.addresses = addresses
  }

  /** @param {string[]} names */
  all(...names) {
    return this.#pick(names, ({ entries, start }) => entries.slice(start))
  }

  /** @param {string[]} names @returns {Outgoing | undefined} */
  first(...names) {
    return this.#pick(names, ({ entries, start }) => [entries[start]])[0]
  }

  /** @param {string[]} names @returns {Outgoing | undefined} */
  last(...names) {
    return this.#pick(names, ({ entries }) => entries.slice(-1)).pop()
  }

  /** @param {string[]} names @param {(queue: Queue) => Outgoing[]} part */
  #pick(names, part) {
    /** @type {Outgoing[]} */
    let found = []
    for (const { groups } of this.addresses)
      for (const name of names) {
        const queue = groups.queues.get(name)
        if (queue) found = found.length ? found.concat(part(queue)).sort(byPlace) : part(queue)
      }
    return found
  }
}

export class Lanes {
  /** Each of these sets receives the address of every entry that changes. @type {Set<Set<Target>>} */
  watchers = new Set()
  /** How many entries have neither an answer nor an error. */
  waiting = 0
  #overall = new Groups()
  /** By `conversation`, and by `to` as in a lane's name. @type {Map<string, Address[]>} */
  #addresses = new Map()
  #state

  /** @param {import('./state.js').State} state */
  constructor(state) {
    this.#state = state
  }

  /** The entries of all lanes in one of `groupsOverall`. @param {string} name */
  all(name) {
    return this.#overall.all(name)
  }

  /** The lane that a target is in now. @param {Target} target */
  of(target) {
    const state = this.#state
    const name = state.lane(addressOf(target)) ?? ''
    const peer = state.conversations.get(name)?.with
    const near = new Set([...this.#under(name), ...(peer ? this.#under(`to ${peer}`) : [])])
    return new Lane([...near].filter((address) => state.lane(address) === name))
  }

  /** Adds, replaces or removes the entry of one place. @param {Outgoing | undefined} old @param {Outgoing} [entry] */
  replace(old, entry) {
    this.waiting += Number(isWaiting(entry)) - Number(isWaiting(old))
    this.#overall.replace(groupsOverall, old, entry)
    const [from, to] = [old && this.#addressOf(old), entry && this.#addressOf(entry)]
    if (from !== to) from?.groups.replace(groupsInLane, old)
    to?.groups.replace(groupsInLane, from === to ? old : undefined, entry)
    for (const address of [from, to]) if (address) this.touch(address)
    if (!from || from.groups.queues.size) return
    for (const key of keysOf(from)) {
      const others = this.#under(key).filter((address) => address !== from)
      if (others.length) this.#addresses.set(key, others)
      else this.#addresses.delete(key)
    }
  }

  /** Tells the watchers that a lane has changed. @param {Target} target */
  touch(target) {
    for (const targets of this.watchers) targets.add(target)
  }

  /** @param {string} key */
  #under(key) {
    return this.#addresses.get(key) ?? []
  }

  /** @param {Outgoing} entry */
  #addressOf(entry) {
    const target = addressOf(entry)
    const keys = keysOf(target)
    const known = this.#under(keys[0]).find(
      ({ conversation, to }) => conversation === target.conversation && to === target.to,
    )
    if (known) return known
    const address = { ...target, groups: new Groups() }
    for (const key of keys) this.#addresses.set(key, [...this.#under(key), address])
    return address
  }
}

/** @param {Outgoing} [entry] */
const isWaiting = (entry) => Boolean(entry && !entry.seq && !entry.error)

/** As strings, so that an entry with a malformed target still has a lane, and gets a node's refusal. @param {Target} target */
const addressOf = ({ conversation, to }) => ({
  conversation: String(conversation || ''),
  to: String(to || ''),
})

/** @param {{ conversation: string, to: string }} address */
const keysOf = ({ conversation, to }) =>
  to ? [`to ${to}`, ...(conversation ? [conversation] : [])] : [conversation]
