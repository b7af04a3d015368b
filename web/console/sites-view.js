// The console's sites page. A hub shows its sites, a site shows its link and its refused writes, and a cluster that is
// neither offers to become one of them.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { listWithMore } from './more.js'
import { button, errorNotice, poll, setText } from './parts.js'
import { personLink } from './people.js'
import { secretBoxes } from './secrets.js'
import { siteCard } from './site-card.js'
import { invitations, inviteSite, joinHub } from './site-commands.js'
import { mergeSites } from './sites.js'
import { time } from './words.js'
import { say } from './words-sites.js'

/** @typedef {import('./api.js').Api} Api */
/** @typedef {import('./sites.js').Sites} Sites */

/** @param {import('./main.js').Context} context */
export function sitesView({ api, watch }) {
  /** The rendered cards, by site. @type {Map<string, ReturnType<typeof siteCard>>} */
  const cards = new Map()
  const list = el('div', { class: 'hooks' })
  const summary = el('p', { class: 'summary' })
  const failure = el('div')
  const invite = button(say('invite'), () => inviteSite(api).then(load), 'primary')
  const join = button(say('join'), () => joinHub(api).then(load))
  const joining = el('div', { class: 'notes' }, el('p', {}, say('empty_says')), el('div', {}, join))
  const emptyNotice = el(
    'section',
    { class: 'card stack' },
    el('h2', {}, say('none')),
    el('p', {}, say('none_says')),
    joining,
  )
  const refusals = refusalsSection(api)
  invite.hidden = emptyNotice.hidden = joining.hidden = true
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title')), invite),
    summary,
    secretBoxes(invitations, ({ name, expires_at_ms }) => ({
      title: say('invitation', { name }),
      says: say('invitation_says', { time: time(expires_at_ms) }),
    })),
    failure,
    emptyNotice,
    list,
    refusals.node,
  )
  /** @type {import('./findings.js').Card[]} */
  let findings = []
  /** @type {Sites | undefined} */
  let latest
  let loads = 0

  /** @param {Sites} all */
  function show({ hub, sites }) {
    setText(summary, say(hub ? 'site_says' : 'says'))
    invite.hidden = Boolean(hub)
    emptyNotice.hidden = sites.length > 0
    for (const [name, { node }] of cards)
      if (!sites.some((site) => site.name === name)) {
        node.remove()
        cards.delete(name)
      }
    for (const [index, site] of sites.entries()) {
      const card = cards.get(site.name) ?? siteCard(api, site.name, hub !== null, load)
      if (!cards.has(site.name)) list.insertBefore(card.node, list.children[index] ?? null)
      cards.set(site.name, card)
      const own = findings.filter(({ code, name }) => code.startsWith('site_') && name === site.name)
      card.show(site, hub, own)
    }
    if (hub && sites[0]) refusals.follow(sites[0].refused)
  }

  async function load() {
    const request = ++loads
    try {
      const all = mergeSites(await watch.fromAll('/v1/sites'))
      if (request !== loads) return
      failure.replaceChildren()
      latest = all
      show(all)
    } catch (error) {
      if (request === loads && !failure.hasChildNodes()) failure.append(errorNotice(error, load))
    }
  }

  const unsubscribe = watch.subscribe((cluster) => {
    findings = cluster.findings
    joining.hidden = cluster.view?.counts.conversations !== 0
    if (latest) show(latest)
  })
  const stopPolling = poll(load)
  load()
  const stop = () => {
    unsubscribe()
    stopPolling()
  }
  return { node, stop, title: say('title') }
}

/** A site's writes that its hub has refused. @param {Api} api */
function refusalsSection(api) {
  const list = listWithMore({ label: say('refused'), empty: say('no_refusals') })
  const node = el(
    'section',
    { class: 'record', hidden: true },
    el('h2', {}, say('refused')),
    el('p', { class: 'hint' }, say('refused_says')),
    list.node,
  )
  /** @type {number | undefined} */
  let shown

  /** @type {import('./more.js').Load} */
  async function load(after = '0') {
    /** @type {{ refused: import('./sites.js').RefusedWrite[], next: number | null }} */
    const { refused, next } = await api.get(path`/v1/hub/refused?after=${after}`)
    return { entries: refused.map(refusal), next: next === null ? null : String(next) }
  }

  return {
    node,
    /** Loads the list again if its length has changed. @param {number} length */
    follow(length) {
      node.hidden = false
      if (length !== shown) list.show(load)
      shown = length
    },
  }
}

/** @param {import('./sites.js').RefusedWrite} write */
function refusal({ user, conversation, action, written_at_ms, refused_at_ms, reason, text }) {
  const times = { written: time(written_at_ms), refused: time(refused_at_ms) }
  return el(
    'li',
    { class: 'card stack refusal' },
    el(
      'p',
      {},
      el('span', { class: 'badge' }, say(`action_${action}`)),
      ' ',
      personLink(user),
      conversation && ' · ',
      conversation && el('a', { href: path`#/conversations/${conversation}` }, el('bdi', {}, conversation)),
    ),
    text !== null && el('blockquote', { dir: 'auto' }, text),
    el('p', {}, say('reason'), el('bdi', { lang: 'en' }, reason)),
    el('p', { class: 'hint' }, say('refused_at', times)),
  )
}
