// Whom a token URL answered for, so that a change of user is also noticed between two page views.

import { keepOnlyCopies } from '../hand-over.js'
import { web } from '../platform.js'

/** A URL may contain a secret, so only this is stored. @param {string} text */
const checksum = (text) =>
  String([...text].reduce((sum, letter) => (Math.imul(sum, 31) + letter.charCodeAt(0)) | 0, 0))

/**
 * Notes a client's user under the name of that user's store, and signs out the users whom the URL answered for earlier.
 * @param {import('../roost.js').Roost} client @param {string} cluster @param {string} url
 */
export async function noteUser(client, cluster, url) {
  const prefix = `roost/${cluster}/`
  const [own, source] = [prefix + client.user, checksum(new URL(url, document.baseURI).href)]
  localStorage.setItem(own, source)
  client.status.subscribe(({ error }) => error?.code === 'logged_out' && localStorage.removeItem(own))
  for (const name of Object.keys(localStorage)) {
    if (name === own || !name.startsWith(prefix) || localStorage.getItem(name) !== source) continue
    // A tab that still has this user notices the change itself, and can also remove the push token.
    const locks = await navigator.locks?.query()
    if (locks?.held?.some((lock) => lock.name === name)) continue
    const store = await web.open(name, { gone() {}, damaged() {} })
    if (store) await keepOnlyCopies(store)
    localStorage.removeItem(name)
  }
}
