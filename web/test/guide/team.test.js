// Follows docs/team.md, behind the nginx of docs/operations/proxy.md and with Debian's Alertmanager.
//
// Two things differ from the guide: the launcher forms the cluster, and `--fetch-from` names a stand-in for Slack's files.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { Cluster, freePort, kill, until } from '../../../sdk/js/test/cluster.js'
import { block, runScript, section } from '../isolated/manual.js'
import { AUTHORITY, send } from '../isolated/network.js'
import { PROVIDERS } from '../providers/documented.js'
import { CLIENT_ID, now, StandIn } from '../providers/stand-in.js'
import { AT_ROOT, PUBLIC, SETTINGS, startNginx, UNDER_PREFIX } from '../proxy/nginx.js'
import { PLAN, Slack } from './slack.js'

/** @typedef {import('node:test').TestContext} TestContext */

const GUIDE = 'team.md'
const [ANN, BEN, CAT, DAN] = ['ann', 'ben', 'cat', 'dan'].map((name) => `${name}@example.org`)

// The mount ends with the namespace of `isolated/run`.
execFileSync('mount', ['-t', 'tmpfs', 'backups', '/var/backups'])
const settings = join(dirname(AUTHORITY), 'roost.toml')
writeFileSync(settings, `${SETTINGS}log = "info,roost_edge=debug,roost_service=debug"\n`)
const cluster = await Cluster.start(3, ['--config', settings])
after(() => cluster.stop())
await cluster.upgraded()
const { folder } = cluster
const slack = new Slack()

/** What the guide has its reader set. @type {Record<string, string>} */
const variables = { CURL_CA_BUNDLE: AUTHORITY }
/** @type {Set<string>} */
const followed = new Set()

/** Runs the commands of a part of the guide, and returns their output. @param {string} text */
async function follow(text) {
  const commands = block(text, 'sh')
  followed.add(commands)
  const local = commands.replaceAll('--fetch-files', `--fetch-from ${slack.origin} $&`)
  const { stdout } = await runScript(`cd '${folder}'\n${local}`, cluster, variables)
  await cluster.catchUp()
  return stdout
}

/** @param {string} name in the reader's folder */
const read = (name) => readFileSync(join(folder, name), 'utf8')

/** A site with an access log, as Debian's nginx has by default. @param {string} site */
const logging = (site) => site.replace('listen 443 ssl;', '$& access_log access.log;')

/** Posts through the proxy. @param {string} path @param {object} body @returns {Promise<any>} */
async function post(path, body) {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' } }
  const response = await send(`${AT_ROOT.base}${path}`, options, JSON.stringify(body))
  assert.equal(response.status, 200, String(response.body))
  await cluster.catchUp()
  return JSON.parse(String(response.body))
}

/** Signs in with the first invitation in a text. @param {string} text */
function accept(text) {
  const [, invitation] =
    /https:\/\/chat\.example\.org\/chat#invitation=([^\s,]+)/.exec(text) ?? assert.fail(text)
  return post('/v1/sign-in', { invitation, device: 'phone' })
}

/** @param {string} user @returns {Promise<string[]>} */
async function channelsOf(user) {
  const { conversations } = await cluster.act(user, 'conversations')
  return conversations.map((/** @type {any} */ { name }) => name).sort()
}

/** @param {string} user @param {string} conversation @returns {Promise<any[]>} */
async function history(user, conversation) {
  const { messages } = await cluster.act(user, 'history', { conversation })
  return messages.filter((/** @type {any} */ { system }) => !system)
}

/** A provider on loopback, which sends an address only for the scope `email`. @param {TestContext} test */
async function startProvider(test) {
  const port = freePort()
  const issuer = `http://127.0.0.1:${port}`
  const { description, ...keycloak } = PROVIDERS.Keycloak
  const provider = new StandIn({
    ...keycloak,
    description: JSON.parse(JSON.stringify(description).replaceAll(description.issuer, issuer)),
    idToken: ({ account: { login, email, groups }, scopes }) => ({
      sub: login,
      groups,
      ...(scopes.includes('email') && { email, email_verified: true }),
    }),
    userinfo: ({ account }) => ({ status: 200, json: { sub: account.login } }),
  })
  const server = createServer(async (request, response) => {
    const url = new URL(String(request.url), issuer)
    const { status, json } = provider.respond({ url, headers: request.headers, body: await buffer(request) })
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json))
  })
  test.after(() => server.close())
  await once(server.listen(port, '127.0.0.1'), 'listening')
  Object.assign(variables, { ISSUER: issuer, CLIENT_ID, ROOST_SIGN_IN_SECRET: keycloak.secret })
  return provider
}

/** Starts Alertmanager with these receivers, and gives it an alert. @param {TestContext} test @param {string} receivers */
async function alert(test, receivers) {
  const address = `127.0.0.1:${freePort()}`
  writeFileSync(join(folder, 'alertmanager.yml'), `route: { receiver: team, group_wait: 0s }\n${receivers}`)
  const flags = ['--config.file=alertmanager.yml', '--storage.path=alerts', '--log.level=warn']
  const alertmanager = spawn(
    'prometheus-alertmanager',
    [...flags, `--web.listen-address=${address}`, '--cluster.listen-address='],
    { cwd: folder, env: { PATH: process.env.PATH, SSL_CERT_FILE: AUTHORITY }, stdio: 'inherit' },
  )
  test.after(() => kill(alertmanager))
  await once(alertmanager, 'spawn')
  const body = JSON.stringify([{ labels: { alertname: 'DiskFull' } }])
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  await until('Alertmanager has the alert', async () => {
    assert.equal(alertmanager.exitCode, null)
    return (await fetch(`http://${address}/api/v2/alerts`, request).catch(() => undefined))?.ok
  })
}

test('a team moves from Slack', async (test) => {
  await startNginx(test, cluster, logging(AT_ROOT.site))
  await runScript(AT_ROOT.commands, cluster)
  await slack.serve(test)
  await follow(section(GUIDE, '3. Turn on search and backups'))
  /** Each channel's ID, by its name. @type {Record<string, string>} */
  const ids = {}
  const [, withProvider, withInvitations] = section(GUIDE, '6. Let people in').split('\n### ')

  await test.test('the rehearsal shows nothing', async () => {
    slack.export(folder, 'rehearsal')
    await follow(section(GUIDE, '4. Rehearse the import'))
    assert.deepEqual(await channelsOf(ANN), [])
  })

  await test.test('the cut-over brings the last changes, and widens no access', async () => {
    slack.export(folder, 'final')
    const output = await follow(section(GUIDE, '5. Cut over'))
    for (const [, id, key, name] of output.matchAll(/^(g-\S+)\s+group\s+\d+\s+(\S+)\s+(\S+)$/gm)) {
      ids[name] = id
      if (name === 'general') variables.GENERAL = key
    }
    Object.assign(variables, { ALERTS: ids.alerts, PROJECT: ids.project })
    assert.deepEqual(
      (await history(ANN, ids.general)).map(({ sender, body }) => `${sender}: ${body}`),
      [`${CAT}: Welcome, all`, `${ANN}: Our plan`, `${ANN}: We move today`],
    )
    assert.equal(slack.downloads, 1)
    assert.deepEqual(read('people.csv').match(/^\w+@[^,]+/gm), [ANN, BEN, DAN])

    const { conversations } = await cluster.act(BEN, 'browse', { archived: true })
    assert.deepEqual(
      conversations.map((/** @type {any} */ { name }) => name),
      ['alerts', 'general', 'old'],
    )
    const { hits } = await until('the index is complete', async () => {
      const page = await cluster.act(BEN, 'search', { text: 'budget', listed: true })
      return page.complete && page
    })
    assert.deepEqual(
      hits.map((/** @type {any} */ { conversation }) => conversation),
      [ids.old],
    )
  })

  await test.test("a provider's account meets its history and files", async (test) => {
    const provider = await startProvider(test)
    await follow(withProvider)
    const account = { ...provider.provider.member, login: '4711', email: ANN, groups: ['staff'] }
    const { url, verifier } = await post('/v1/sign-in/start', { page: 'chat' })
    const { code, issuer } = provider.authorize(url, { account, since: now() })
    const { user, token } = await post('/v1/sign-in', {
      page: 'chat',
      device: 'laptop',
      code,
      verifier,
      issuer,
    })
    assert.equal(user, ANN)

    const [, { seq, files }] = await history(ANN, ids.general)
    const file = `${AT_ROOT.base}/v1/files/${files[0].id}?conversation=${ids.general}&seq=${seq}`
    const headers = { authorization: `Bearer ${token}` }
    assert.equal(String((await send(file, { headers })).body), PLAN)
  })

  await test.test('an invited person enters the channel for newcomers, and a guest does not', async () => {
    writeFileSync(join(folder, 'people.csv'), read('people.csv').replace(/^ann@.*\n/m, ''))
    await follow(withInvitations)
    const [, ben, dan] = read('links.csv').split('\n')
    assert.equal((await accept(ben)).user, BEN)
    assert.equal((await accept(dan)).user, DAN)
    assert.deepEqual([await channelsOf(BEN), await channelsOf(DAN)], [['general'], ['project']])
  })

  await test.test('curl and Alertmanager post as a bot', async (test) => {
    const step = section(GUIDE, '7. Connect monitoring')
    assert.equal(await follow(step), 'ok')
    await alert(test, block(step, 'yaml'))
    const [first, second] = await until('the alert is posted', async () => {
      const messages = await history(ANN, ids.alerts)
      return messages.length > 1 ? messages : undefined
    })
    assert.equal(first.body, 'Monitoring is **connected**')
    assert.match(second.body, /FIRING:1.*DiskFull/)
    const profiles = await cluster.act(ANN, 'profiles', { users: [second.sender] })
    assert.deepEqual(profiles[second.sender], { name: 'Monitoring', kind: 'bot' })
  })

  await test.test('a new guest reaches one channel', async () => {
    const { user } = await accept(await follow(section(GUIDE, '8. Invite guests')))
    assert.deepEqual(await channelsOf(user), ['project'])
    assert.deepEqual((await cluster.act(user, 'browse')).conversations, [])
  })

  await test.test('a backup was made, and no command was left out', async () => {
    await until('a backup', () =>
      readdirSync('/var/backups/roost').some((name) => name.endsWith('.scheduled')),
    )
    const guide = readFileSync(new URL(`../../../docs/${GUIDE}`, import.meta.url), 'utf8')
    assert.equal(followed.size, guide.split('```sh\n').length - 1)
  })
})

for (const { base, site } of [AT_ROOT, UNDER_PREFIX])
  test(`at ${base}, the webhook's secret is in no log, also while a node is down`, async (test) => {
    const { pathname } = new URL(read('webhook-url'))
    assert.match(pathname, PUBLIC)
    // No node listens at the first address, which nginx tries first, and logs with the request.
    const nodes = [`127.0.0.1:${freePort()}`, ...cluster.addresses]
    const retrying = logging(site).replace('10.0.0.1:7070', '$& max_fails=0')
    await startNginx(test, cluster, retrying, nodes)
    const posts = { ok: '{"text": "Hello"}', no_text: '{}', msg_too_long: 'a'.repeat(65_537) }
    for (const [answer, body] of Object.entries(posts))
      assert.equal(String((await send(base + pathname, { method: 'POST' }, body)).body), answer)
    assert.equal((await send(`${base}${pathname}x`, { method: 'POST' }, '{}')).status, 404)
    assert.equal((await send(`${base}${pathname}/`)).status, 405)

    // Any other path is in both of nginx's logs.
    const other = `${new URL(`${base}/v1/people`).pathname}?other`
    await until('another request is logged', async () => {
      await send(new URL(other, base))
      return read('access.log').includes(` ${other} `) && read('nginx.log').includes(` ${other} `)
    })
    const secret = pathname.split('.')[1]
    for (const log of ['access.log', 'nginx.log', ...cluster.ids.map((id) => `${id}.log`)])
      assert.ok(!read(log).includes(secret), log)
  })
