// One site's link, as its hub or the site itself sees it, with the commands that apply there.

import { el } from '../shared/dom.js'
import { Findings } from './findings-view.js'
import { button, definitionList, setText, updateDefinitions } from './parts.js'
import { personLink } from './people.js'
import { addPeople, changeSite, inviteSite, joinHub, removePeople, resumeSite } from './site-commands.js'
import { say as common, count, duration, time } from './words.js'
import { say } from './words-sites.js'

/** @typedef {import('./sites.js').Site} Site */

/** @type {Record<Site['state'], string>} */
const LEVELS = {
  invited: '',
  up: 'good',
  down: 'warn',
  paused: 'bad',
  diverged: 'bad',
  outdated: 'bad',
  revoked: 'bad',
}

/** @param {import('./api.js').Api} api @param {string} name @param {boolean} isOwn whether this cluster is the site @param {() => void} changed */
export function siteCard(api, name, isOwn, changed) {
  const badge = el('span', { class: 'badge' })
  const details = definitionList([])
  const people = peopleOf()
  const findings = new Findings()
  /** @type {number | null | undefined} */
  let lost
  findings.node.ariaLabel = `${common('todo')}: ${name}`

  /** @param {Parameters<typeof say>[0]} label @param {() => Promise<unknown>} run */
  const command = (label, run, kind = '') =>
    button(`${say(label)}…`, () => run().then(changed), `small ${kind}`, name)
  const add = command('add', () => addPeople(api, name))
  const remove = command('remove', () => removePeople(api, name, people.ids()))
  const invite = command('invite_again', () => inviteSite(api, name))
  const resume = command('resume', () => resumeSite(api, name, lost))
  const revoke = command('revoke', () => changeSite(api, name, 'revoke'), 'danger')
  const forget = command('forget', () => changeSite(api, name, 'forget'), 'danger')
  const join = command('join_again', () => joinHub(api, name))
  const commands = isOwn ? [join] : [add, remove, invite, resume, revoke, forget]

  return {
    node: el(
      'section',
      { class: `card hook site ${isOwn ? 'own' : ''}`, ariaLabel: name },
      el('header', {}, el('h2', {}, name), badge),
      details,
      people.node,
      findings.node,
      el('div', { class: 'actions' }, ...commands),
    ),
    /** @param {Site} site @param {string | null} hub @param {import('./findings.js').Card[]} found */
    show(site, hub, found) {
      const { state } = site
      lost = site.lost?.count
      setText(badge, say(`state_${state}`))
      badge.className = `badge ${LEVELS[state] ?? ''}`
      updateDefinitions(details, hub ? describeOwn(site, hub) : describeAtHub(site))
      people.show(site.people)
      findings.show(found)
      const isReinstalled = found.some(({ code }) => code === 'site_reinstalled')
      add.hidden = revoke.hidden = state === 'revoked'
      forget.hidden = state !== 'revoked'
      remove.hidden = !site.people.length
      resume.hidden = state !== 'paused' && state !== 'diverged' && !isReinstalled
    },
  }
}

/** A site's people. Their names are loaded only once the list is opened. */
function peopleOf() {
  const [summary, list] = [el('summary'), el('ul', { class: 'chips' })]
  const node = el('details', { class: 'context' }, summary, list)
  /** @type {string[]} */
  let ids = []
  const draw = () => list.replaceChildren(...(node.open ? ids : []).map((id) => el('li', {}, personLink(id))))
  node.ontoggle = draw
  return {
    node,
    ids: () => ids,
    /** @param {string[]} next */
    show(next) {
      setText(summary, say('people', { n: count(next.length) }))
      if (JSON.stringify(next) === JSON.stringify(ids)) return
      ids = next
      draw()
    },
  }
}

/** @param {number | null} ms */
const moment = (ms) => (ms ? time(ms) : common('none_yet'))

/** @param {Site} site */
const backlog = ({ unsent, unsent_since_ms: since }) =>
  since ? say('unsent_since', { n: count(unsent), time: time(since) }) : count(unsent)

/** @param {number | null} ms how far a site's clock is ahead */
function skew(ms) {
  if (ms === null) return '–'
  const seconds = Math.trunc(Math.abs(ms) / 1_000)
  return seconds ? say(ms > 0 ? 'clock_ahead' : 'clock_behind', { by: duration(seconds) }) : say('clock_same')
}

/** @param {Site} site @returns {[string, string][]} */
const describeAtHub = (site) => [
  [say('contact'), moment(site.contact_ms)],
  [say('unsent_at_hub'), backlog(site)],
  [say('behind'), count(site.incoming)],
  [say('files'), count(site.waiting_files)],
  [say('current_to'), moment(site.current_to_ms)],
  [say('access'), say(site.is_access_pending ? 'access_pending' : 'access_none')],
  [say('refused'), count(site.refused)],
  [say('clock'), skew(site.skew_ms)],
]

/** @param {Site} site @param {string} hub its addresses, separated by commas @returns {[string, string][]} */
function describeOwn(site, hub) {
  /** @type {[string, string][]} */
  const details = [
    [say('hub'), hub.replaceAll(',', ', ')],
    [say('contact'), moment(site.contact_ms)],
    [say('unsent'), backlog(site)],
    [say('copies'), count(site.incoming)],
    [say('files'), count(site.waiting_files)],
    [say('refused'), count(site.refused)],
    [say('skipped'), count(site.skipped)],
  ]
  if (site.error) details.push([say('error'), site.error])
  return details
}
