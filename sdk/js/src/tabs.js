// Several tabs, one connection: which tab leads, and how the others talk with it.
//
// Web Locks say at once when the leading tab is gone; browsers offer them on HTTPS and localhost
// only. So each tab that follows also says "tick" every second, and takes the lead when no answer
// comes: that finds a frozen leader too. Two tabs may believe to lead for a moment. It does no harm:
// each took a higher term from the shared database, which refuses what an older term writes.

import { closed, lost, refused } from './errors.js'
import { randomId } from './random.js'

/** How often a tab that follows asks for a sign of life, in milliseconds. */
const TICK = 1_000
/** Ticks without an answer after which it takes the lead. */
const PATIENCE = 3
/** Time for a leader to answer a new tab, where there are no locks. */
const GREETING = 150
/** How long after its last word a tab may still be there: a hidden one ticks once a minute. */
const SILENCE = 90_000

/**
 * @typedef {object} Role
 * @property {(term: number) => void} lead this tab leads from now on
 * @property {() => void} follow it does no longer
 * @property {(what: string, input: any) => Promise<any>} serve does what a tab asks of the leader
 * @property {() => void} tick
 * @property {(said: any) => void} heard something that another tab told all
 * @property {() => void} missed this tab slept while something was told
 * @property {() => void} led another tab leads from now on
 * @property {() => void} accompanied called each second while it leads other tabs, and when one is shown or hidden
 */

/**
 * @typedef {{ what: string, input: any, isSubmitted?: boolean, resolve: (ok: any) => void, reject: (error: Error) => void }} Asked
 * @typedef {{ ok?: any, error?: Parameters<typeof refused>[0] }} Result
 */

export class Tabs {
  #id = randomId()
  /** This tab's term; 0 while it follows. */
  #term = 0
  #silent = 0
  #next = 0
  /** @type {Map<number, Asked>} */
  #asked = new Map()
  /** How much the leading tabs have told all. @type {number | undefined} */
  #told
  /** @type {BroadcastChannel | undefined} */
  #channel
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #ticking
  /** @type {AbortController | undefined} */
  #queued
  #release = () => {}
  #claiming = false
  #isHidden = false
  /** The tabs that follow and are shown, each with the ticks since it said so. @type {Map<string, number>} */
  #shown = new Map()
  /** When this tab last heard of another. */
  #accompanied = -Infinity
  /** @type {(() => Promise<number>) | undefined} */
  claim

  /** @param {string} name shared by the tabs @param {Role} role */
  constructor(name, role) {
    this.name = name
    this.role = role
  }

  /** Gives up the lead, before `start`. @param {(() => Promise<number>) | undefined} claim takes the next term; without it, this client is alone */
  use(claim) {
    this.#channel?.close()
    this.#channel = undefined
    this.follow()
    this.claim = claim
    if (!claim) return
    // From now on nothing is missed; what is heard may have to wait for what is stored.
    this.#channel = new BroadcastChannel(this.name)
    this.#channel.onmessage = ({ data }) => this.#heard(data)
  }

  /** Whether this tab and all that follow it are hidden. */
  get areHidden() {
    return this.#isHidden && !this.#shown.size
  }

  /** @param {boolean} isHidden */
  hide(isHidden) {
    this.#isHidden = isHidden
    if (this.#ticking) this.#postTick()
  }

  get leads() {
    return this.#term > 0
  }

  /** Joins the others, or leads alone. */
  start() {
    if (!this.claim) return void this.#lead()
    this.#ticking = setInterval(() => this.#tick(), TICK)
    globalThis.addEventListener?.('pagehide', this.#leave)
    for (const ask of this.#asked.keys()) this.#submit(ask)
    this.#postTick()
    if (locks()) return this.#queue()
    this.#silent = PATIENCE
    setTimeout(() => this.#tick(), GREETING)
  }

  /** Tells every other tab. @param {object} said */
  tell(said) {
    if (this.leads) this.#told = (this.#told ?? 0) + 1
    this.#post({ said, told: this.leads ? this.#told : undefined })
  }

  /** Has the leading tab do something, or the next one that leads unless `input` has `once`. @param {string} what @param {any} input @returns {Promise<any>} */
  ask(what, input) {
    return new Promise((resolve, reject) => {
      this.#asked.set(++this.#next, { what, input, resolve, reject })
      this.#submit(this.#next)
    })
  }

  close() {
    clearInterval(this.#ticking)
    if (this.claim) globalThis.removeEventListener?.('pagehide', this.#leave)
    this.#postBye()
    this.#channel?.close()
    this.#channel = undefined
    this.#queued?.abort()
    this.follow()
    for (const { reject } of this.#asked.values()) reject(closed())
    this.#asked.clear()
  }

  /** Another tab leads, or this one is about to go. */
  #leave = () => {
    this.#postBye()
    this.follow()
  }

  #postBye() {
    this.#post(this.leads ? { bye: true } : { tick: true, from: this.#id, isHidden: true, isProbe: true })
  }

  /** Leads once the lock is free, or takes it from who sleeps on it. */
  #queue(steal = false) {
    this.#queued?.abort()
    this.#queued = new AbortController()
    const options = steal ? { steal } : { signal: this.#queued.signal }
    const hold = () =>
      new Promise((resolve) => {
        this.#release = () => resolve(undefined)
        this.#lead()
      })
    locks()
      ?.request(this.name, options, hold)
      .catch(() => this.follow())
  }

  async #lead() {
    if (this.leads || this.#claiming) return
    this.#claiming = true
    const term = this.claim ? await this.claim().catch(() => 0) : 1
    this.#claiming = false
    if (!term || (this.claim && !this.#channel)) return this.#release()
    this.#term = term
    this.#post({ term, told: this.#told })
    this.role.lead(term)
    for (const ask of this.#asked.keys()) this.#submit(ask)
  }

  /** Leaves the lead to whoever has it by now. */
  follow() {
    if (!this.leads) return
    this.#term = this.#silent = 0
    this.#release()
    this.role.follow()
    if (this.#channel && locks()) this.#queue()
  }

  #tick() {
    for (const [id, ticks] of this.#shown) {
      if (ticks < PATIENCE) this.#shown.set(id, ticks + 1)
      else this.#shown.delete(id)
    }
    if (this.leads) return void (Date.now() < this.#accompanied + SILENCE && this.role.accompanied())
    this.#postTick()
    if (this.#silent++ < PATIENCE) return
    this.#silent = 0
    if (locks()) this.#queue(true)
    else this.#lead()
  }

  #postTick() {
    if (!this.leads) this.#post({ tick: true, from: this.#id, isHidden: this.#isHidden })
  }

  /** @param {object} message */
  #post(message) {
    this.#channel?.postMessage(message)
  }

  /** @param {any} message */
  #heard({ said, told, term, tick, alive, bye, ask, what, input, from, answer, to, ok, error, isHidden }) {
    this.#accompanied = Date.now()
    if (told && !this.leads) {
      const expected = this.#told && this.#told + (said ? 1 : 0)
      this.#told = told
      if (expected && expected !== told) this.role.missed()
    }
    if (said) return this.role.heard(said)
    if (alive || term) this.#silent = 0
    if (term > this.#term) {
      this.follow()
      for (const ask of this.#asked.keys()) this.#submit(ask)
      this.#postTick()
      this.role.led()
    } else if (term) this.#post({ term: this.#term, told: this.#told })
    if (bye && !locks()) {
      // One of those who are left says it first, most of the time.
      this.#silent = PATIENCE
      setTimeout(() => this.#tick(), GREETING * Math.random())
    }
    if (to === this.#id) this.#answered(answer, { ok, error })
    if (!this.leads) return
    if (tick) {
      this.#post({ alive: true, told: this.#told })
      const wasShown = this.#shown.delete(from)
      if (!isHidden) this.#shown.set(from, 0)
      if (wasShown === Boolean(isHidden)) this.role.accompanied()
      this.role.tick()
    }
    if (ask) this.#serve(what, input, (result) => this.#post({ answer: ask, to: from, ...result }))
  }

  /** @param {number} ask */
  #submit(ask) {
    const asked = /** @type {Asked} */ (this.#asked.get(ask))
    const { what, input } = asked
    if (asked.isSubmitted && input?.once) return this.#answered(ask, { error: lost('another tab leads now') })
    asked.isSubmitted = true
    if (this.leads) this.#serve(what, input, (result) => this.#answered(ask, result))
    else this.#post({ ask, what, input, from: this.#id })
  }

  /** @param {string} what @param {any} input @param {(result: Result) => void} reply */
  #serve(what, input, reply) {
    this.role.serve(what, input).then(
      (ok) => reply({ ok }),
      // Who no longer leads says nothing: the next one is asked again.
      ({ code, message, retry, retry_after_ms, reason, values }) =>
        code !== 'closed' && reply({ error: { code, message, retry, retry_after_ms, reason, values } }),
    )
  }

  /** @param {number} ask @param {Result} result */
  #answered(ask, { ok, error }) {
    const asked = this.#asked.get(ask)
    this.#asked.delete(ask)
    if (error) asked?.reject(refused(error))
    else asked?.resolve(ok)
  }
}

const locks = () => globalThis.navigator?.locks

/** The name of a user's database, lock and channel. @param {string} cluster @param {string} user */
export const sharedName = (cluster, user) => `roost/${cluster}/${user}`

/** Does something, unless a tab has this user's client open. @param {string} name @param {() => Promise<void>} action */
export async function unlessOpen(name, action) {
  if (locks()) return locks().request(name, { ifAvailable: true }, (lock) => lock && action())
  const channel = new BroadcastChannel(name)
  const isOpen = await new Promise((resolve) => {
    // Another tab may be asking the same.
    channel.onmessage = ({ data }) => data.isProbe || resolve(true)
    channel.postMessage({ tick: true, isProbe: true })
    setTimeout(resolve, TICK)
  })
  channel.close()
  if (!isOpen) await action()
}
