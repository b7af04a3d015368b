// A page object for a new user in a group with Bob and Cy, who uses the node's bundle on a desktop or a phone. The chat
// is in a modal drawer, and gets its tokens from the site's login.

import { until } from './cluster.js'
import { audit, bob, cluster, files, NODE, newPage, ORIGIN } from './embedding.js'

/**
 * @typedef {import('playwright-core').Locator} Locator
 * @typedef {import('playwright-core').Page} Page
 * @typedef {keyof typeof DEVICES} Device
 */

const DEVICES = {
  desktop: { viewport: { width: 1200, height: 760 } },
  phone: { viewport: { width: 390, height: 760 }, hasTouch: true, isMobile: true },
}
/** Ends every connection at its next request. */
const CUT = 'window.send = WebSocket.prototype.send; WebSocket.prototype.send = function () { this.close() }'
export const MARKDOWN = { content_type: 'text/markdown' }

files['/full.css'] =
  'body { margin: 0 } h1 { position: absolute; top: -9em } roost-chat { height: 100vh } .card { color: rgb(0, 90, 0) }'
// As in Radix, the scroll lock and the Escape handler do not see into a shadow root.
files['/drawer.js'] = `
  for (const type of ['wheel', 'touchmove'])
    document.addEventListener(type, (event) => event.cancelable && event.preventDefault(), { passive: false })
  document.addEventListener('keydown', ({ key }) => {
    if (key === 'Escape' && chat.shadowRoot.querySelector('dialog[open]')) throw new Error('Escape closed the drawer')
  }, true)`
await cluster.upgraded()
await cluster.act('cy', 'set_profile', { name: 'Cy Young' })

/** @type {Partial<Record<Device, Page>>} */
const pages = {}
let count = 0

export class Visitor {
  user = `user-${++count}`
  conversation = ''

  /** @param {Device} device @param {{ isOwner?: boolean, kind?: string, name?: string, terms?: object, isMember?: boolean }} [group] */
  static async create(
    device,
    { isOwner = false, kind = 'group', name = 'Team', terms, isMember = true } = {},
  ) {
    pages[device] ??= await newPage({
      ...DEVICES[device],
      permissions: ['microphone', 'clipboard-read', 'clipboard-write'],
    })
    const visitor = new Visitor(device, pages[device])
    const [owner, member] = isOwner ? [visitor.user, 'bob'] : ['bob', visitor.user]
    await cluster.act(visitor.user, 'set_profile', { name: 'Ann' })
    visitor.conversation = (
      await cluster.act(owner, 'create_conversation', {
        kind,
        name,
        terms,
        members: isMember ? [member, 'cy'] : ['cy'],
      })
    ).conversation
    return visitor
  }

  /** @param {Device} device @param {Page} page */
  constructor(device, page) {
    this.device = device
    this.page = page
    this.field = page.locator('[part~=input]').last()
    this.log = page.getByRole('feed').first()
    this.dialog = page.getByRole('dialog').last()
  }

  /** @param {{ html?: string, hasList?: boolean, attributes?: string }} [options] `html` has that element's attributes, and `attributes` the chat's */
  async open({ html = 'lang="en"', hasList = false, attributes = '' } = {}) {
    files['/token'] = (await cluster.call('POST', '/v1/tokens', { user: this.user })).token
    files['/visit'] =
      `<!doctype html><html ${html}><meta charset="utf-8"><meta name="viewport" content="width=device-width">
      <title>Shop</title><link rel="stylesheet" href="/full.css"><script type="module" src="http://${NODE}/sdk/elements.js"></script>
      <main><h1>Shop</h1><script src="/drawer.js"></script><div role="alertdialog" aria-modal="true" aria-label="Help">
      <roost-chat id="chat" token-url="/token" ${attributes} ${hasList ? '' : `conversation="${this.conversation}"`}></roost-chat></div></main>`
    await this.page.goto(`${ORIGIN}/visit`)
    await this.waitUntil('chat.client?.status.value.state === "online"')
  }

  /** Lets the client reach no node, until the page is loaded again. */
  async disconnect() {
    await this.page.evaluate(`${CUT}; chat.client.reconnect()`)
    await this.waitUntil('chat.client.status.value.error')
  }

  /** Loads the page again, with a client that reaches no node until `reconnect`. */
  async reloadOffline() {
    files['/offline.js'] = CUT
    const page = files['/visit']
    files['/visit'] = page.replace('<title>', '<script src="/offline.js"></script><title>')
    await this.page.reload()
    files['/visit'] = page
  }

  async reconnect() {
    await this.page.evaluate('WebSocket.prototype.send = window.send; chat.client.reconnect()')
    await this.waitUntil('chat.client.status.value.state === "online"')
  }

  /** @param {string} condition an expression */
  waitUntil = (condition) => until(condition, () => this.page.evaluate(condition))
  /** @param {string} name */
  audit = (name) => audit(`${this.device}-${name}`, this.page)
  /** @param {string | RegExp} name */
  message = (name) => this.page.getByRole('article', { name })
  /** @param {string | RegExp} text */
  sees = (text) => this.page.getByText(text).filter({ visible: true }).first().waitFor()
  /** @param {string} body @param {object} [more] @returns {Promise<import('../src/roost.js').Place>} */
  receives = (body, more, sender = 'bob') =>
    cluster.act(sender, 'send', { conversation: this.conversation, body, ...more })
  /** The group as the server has it for this user. */
  summary = async () =>
    (await cluster.act(this.user, 'conversation', { conversation: this.conversation })).conversation
  /** Waits until Bob has such a message. @param {(message: import('../src/types.js').Message) => unknown} matches */
  delivered = (matches) => until(String(matches), () => bob.history(this.conversation).value.find(matches))

  /** @param {number} length @param {(n: number) => object} [more] */
  async receivesMany(length, more) {
    for (let from = 0; from < length; from += 50)
      await Promise.all(
        Array.from({ length: Math.min(50, length - from) }, (_, n) =>
          this.receives(`chatter ${from + n}`, more?.(from + n)),
        ),
      )
  }

  /** Clicks or taps. @param {string | Locator} target a button's name @param {Locator | Page} [within] */
  press(target, within = this.page) {
    const found =
      typeof target === 'string' ? within.getByRole('button', { name: target, exact: true }) : target
    return this.device === 'phone' ? found.tap() : found.click()
  }

  /** @param {string} text */
  async write(text) {
    await this.field.fill(text)
    await this.press(this.page.locator('[part~=send]').last())
  }

  /** Opens a message's menu, with its button or a long press. @param {string | RegExp} name */
  async menu(name) {
    const time = this.message(name).locator('[part~=time]')
    if (this.device === 'desktop') {
      // The button shows only under the pointer, and a row moves when a later one arrives.
      const more = this.message(name).locator('[part~=more]')
      await until('its button', () => time.hover().then(() => more.isVisible()))
      return more.click()
    }
    await time.tap({ trial: true })
    const { x, y } = await until('its place', () => time.boundingBox())
    const cdp = await this.page.context().newCDPSession(this.page)
    await cdp.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [{ x: x + 20, y: y + 5 }] })
    await this.page.getByRole('menu').waitFor()
    await cdp.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] })
  }

  /** @param {string} name of a menu's entry @param {string | RegExp} [message] whose menu is opened first */
  async choose(name, message) {
    if (message) await this.menu(message)
    await this.press(this.page.getByRole('menuitem', { name, exact: true }))
  }

  /** Scrolls, and waits until that is drawn. @param {number} pixels */
  async scroll(pixels) {
    await this.log.evaluate(async (log, pixels) => {
      log.scrollTop += pixels
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame)
    }, pixels)
  }

  /** Waits until something is inside the log's window. @param {Locator} target */
  hasInView(target) {
    return until(`${target} is in view`, async () => {
      const [box, log] = await Promise.all([target.boundingBox(), this.log.boundingBox()])
      return box && log && box.y >= log.y - 1 && box.y + box.height <= log.y + log.height + 1
    })
  }
}
