// oidc-provider on loopback, with a form that asks only for the account's name.

import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { freePort } from '../../../sdk/js/test/cluster.js'

/** The package has no types. @type {any} */
const { default: Provider } = await import(createRequire(import.meta.url).resolve('oidc-provider'))

export const CLIENT = { id: 'roost', secret: 'a secret: with +, & and %' }

const FORM = `<!doctype html><html lang="en"><title>Provider</title><main><h1>Provider</h1><form>
  <label>Account <input name="account"></label><button>Log in</button><button name="deny" value="1">Deny</button></form></main>`

export class OidcProvider {
  #port = freePort()
  issuer = `http://127.0.0.1:${this.#port}`
  /** The claims of each account, by its `sub`. @type {Record<string, { name: string, groups?: string[] }>} */
  accounts = {}
  /** @type {import('node:http').Server | undefined} */
  #server

  /** Starts it with a new key. @param {string[]} urls Roost's */
  async start(...urls) {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const provider = new Provider(this.issuer, {
      clients: [
        {
          client_id: CLIENT.id,
          client_secret: CLIENT.secret,
          redirect_uris: urls.flatMap((url) => [`${url}/chat`, `${url}/console`]),
        },
      ],
      jwks: { keys: [{ ...privateKey.export({ format: 'jwk' }), kid: randomUUID() }] },
      cookies: { keys: ['test'] },
      claims: { openid: ['sub'], profile: ['name'], groups: ['groups'] },
      ttl: { AccessToken: 600, Grant: 3_600, IdToken: 600, Interaction: 3_600, Session: 3_600 },
      // Its own pages load a font from the internet.
      features: { devInteractions: { enabled: false } },
      renderError: (/** @type {any} */ context, /** @type {object} */ error) => {
        context.body = error
      },
      findAccount: (/** @type {unknown} */ _, /** @type {string} */ sub) => ({
        accountId: sub,
        claims: () => ({ sub, ...this.accounts[sub] }),
      }),
    })
    const serve = provider.callback()
    this.#server = createServer(async (request, response) => {
      const { pathname, searchParams } = new URL(request.url ?? '', this.issuer)
      if (!pathname.startsWith('/interaction/')) return serve(request, response)
      const accountId = searchParams.get('account')
      if (accountId === null) return response.setHeader('content-type', 'text/html').end(FORM)
      const { params } = await provider.interactionDetails(request, response)
      const grant = new provider.Grant({ accountId, clientId: CLIENT.id })
      grant.addOIDCScope(params.scope)
      const result = searchParams.has('deny')
        ? { error: 'access_denied', error_description: '<b>not</b> today' }
        : { login: { accountId }, consent: { grantId: await grant.save() } }
      await provider.interactionFinished(request, response, result)
    }).listen(this.#port, '127.0.0.1')
    await once(this.#server, 'listening')
  }

  async stop() {
    const server = this.#server
    this.#server = undefined
    if (!server) return
    server.close().closeAllConnections()
    await once(server, 'close')
  }
}

/** Fills the provider's form in. @param {import('playwright-core').Page} page @param {string} account */
export async function logIn(page, account) {
  await page.getByLabel('Account', { exact: true }).fill(account)
  await page.getByRole('button', { name: 'Log in' }).click()
}
