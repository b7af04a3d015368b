// Sign-in through LemonLDAP::NG in front of OpenLDAP, with the settings and the command of docs/sign-in.md.
// Both are Debian's, and run on loopback with their files in the cluster's temporary folder.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { freePort, kill } from '../../../sdk/js/test/cluster.js'
import { sees, setUpTeam, signedInAs, startChat, write } from '../sign-in/support.js'
import { errorsOf, until, visit } from '../support.js'

const { browser, cluster, origin, roost } = await setUpTeam(1)
const [LDAP, PORTAL] = [freePort(), freePort()]
const ISSUER = `http://127.0.0.1:${PORTAL}`
const BASE = 'dc=example,dc=org'

/** @param {string} name @param {string} text */
function file(name, text) {
  writeFileSync(join(cluster.folder, name), text)
  return join(cluster.folder, name)
}

/** @param {string} name */
function folder(name) {
  mkdirSync(join(cluster.folder, name))
  return join(cluster.folder, name)
}

/** @type {import('node:child_process').ChildProcess[]} */
const servers = []
after(() => Promise.all(servers.map((child) => kill(child, 'SIGTERM'))))

/** Starts a server, and waits until it listens. @param {number} port @param {string[]} command @param {object} [env] */
async function serve(port, [program, ...args], env) {
  const child = spawn(program, args, {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  servers.push(child)
  /** @returns {Promise<boolean>} */
  const listens = () =>
    new Promise((resolve) => {
      const socket = connect(port, '127.0.0.1', () => resolve(Boolean(socket.destroy())))
      socket.on('error', () => resolve(false))
    })
  await until(`${program} listens`, listens)
}

const PEOPLE = { ann: 'Ann Lee', bob: 'Bob Müller', eve: 'Eve' }
const GROUPS = { staff: ['ann', 'bob'], 'chat-admins': ['ann'], guests: ['eve'] }
const entries = [
  `dn: ${BASE}\nobjectClass: dcObject\nobjectClass: organization\no: Example`,
  ...Object.entries(PEOPLE).map(
    ([uid, name]) =>
      `dn: uid=${uid},${BASE}\nobjectClass: inetOrgPerson\ncn:: ${Buffer.from(name).toString('base64')}\nsn: ${uid}\nuserPassword: secret-${uid}`,
  ),
  ...Object.entries(GROUPS).map(([name, members]) =>
    [
      `dn: cn=${name},${BASE}`,
      'objectClass: groupOfNames',
      ...members.map((uid) => `member: uid=${uid},${BASE}`),
    ].join('\n'),
  ),
]
const slapd = file(
  'slapd.conf',
  `${['core', 'cosine', 'inetorgperson'].map((name) => `include /etc/ldap/schema/${name}.schema`).join('\n')}
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix "${BASE}"
directory ${folder('ldap')}
`,
)

const { privateKey, publicKey } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
  publicKeyEncoding: { type: 'spki', format: 'pem' },
})
const sessions = {
  Directory: folder('sessions'),
  LockDirectory: folder('locks'),
  generateModule: 'Lemonldap::NG::Common::Apache::Session::Generate::SHA256',
}
const SETTINGS = {
  cfgNum: 1,
  cfgDate: 1,
  portal: `${ISSUER}/`,
  domain: '127.0.0.1',
  securedCookie: 0,
  key: 'test',
  locationRules: { '127.0.0.1': { default: 'accept' } },
  whatToTrace: 'uid',
  globalStorage: 'Apache::Session::File',
  globalStorageOptions: sessions,
  persistentStorage: 'Apache::Session::File',
  persistentStorageOptions: sessions,
  localSessionStorageOptions: { cache_root: folder('cache'), namespace: 'sessions' },
  authentication: 'LDAP',
  userDB: 'Same',
  passwordDB: 'Null',
  ldapServer: `ldap://127.0.0.1:${LDAP}`,
  ldapBase: BASE,
  ldapGroupBase: BASE,
  ldapExportedVars: { uid: 'uid', cn: 'cn', entryUUID: 'entryUUID' },
  issuerDBOpenIDConnectActivation: 1,
  oidcServicePrivateKeySig: privateKey,
  oidcServicePublicKeySig: publicKey,
  oidcServiceKeyIdSig: 'one',
  oidcServiceIgnoreScopeForClaims: 1,
  oidcRPMetaDataOptions: {
    roost: {
      oidcRPMetaDataOptionsClientID: 'roost',
      oidcRPMetaDataOptionsClientSecret: 'secret',
      oidcRPMetaDataOptionsRedirectUris: `${origin}/chat ${origin}/console`,
      oidcRPMetaDataOptionsIDTokenSignAlg: 'RS256',
      oidcRPMetaDataOptionsUserIDAttr: 'entryUUID',
      oidcRPMetaDataOptionsBypassConsent: 1,
      oidcRPMetaDataOptionsRequirePKCE: 1,
    },
  },
  oidcRPMetaDataExportedVars: { roost: { name: 'cn', preferred_username: 'uid', groups: 'groups' } },
}
const settings = folder('settings')
file('settings/lmConf-1.json', JSON.stringify(SETTINGS))
const ini = `[all]
logLevel = error
[configuration]
type = File
dirName = ${settings}
[portal]
staticPrefix = /static
templateDir = /usr/share/lemonldap-ng/portal/templates
languages = en
`
const APP = `use Plack::Builder; use Lemonldap::NG::Portal::Main;
builder {
  enable 'Static', path => qr{^/static/}, root => '/usr/share/lemonldap-ng/portal/htdocs';
  enable 'Static', path => qr{^/javascript/}, root => '/usr/share';
  Lemonldap::NG::Portal::Main->run({});
}`

before(async () => {
  execFileSync('/usr/sbin/slapadd', ['-f', slapd], { input: `${entries.join('\n\n')}\n` })
  await serve(LDAP, ['/usr/sbin/slapd', '-d', '0', '-f', slapd, '-h', `ldap://127.0.0.1:${LDAP}`])
  // Plack's default server takes one connection at a time, and a browser opens some that it does not use.
  await serve(
    PORTAL,
    [
      'starman',
      '--workers',
      '8',
      '--preload-app',
      '--disable-keepalive',
      '--listen',
      `127.0.0.1:${PORTAL}`,
      file('portal.psgi', APP),
    ],
    {
      LLNG_DEFAULTCONFFILE: file('lemonldap-ng.ini', ini),
      LLNG_DEFAULTLOGGER: 'Lemonldap::NG::Common::Logger::Std',
    },
  )

  await roost(
    ...[
      'sign-in',
      'set',
      '--url',
      origin,
      '--issuer',
      ISSUER,
      '--client-id',
      'roost',
      '--client-secret',
      'secret',
    ],
    ...['--users', 'staff', '--admins', 'chat-admins', '--user-claim', 'preferred_username'],
  )
  await roost('policy', 'directory=anyone')
})

/** @param {import('playwright-core').Page} page @param {string} uid */
async function logIn(page, uid) {
  await page.locator('input[name=user]').fill(uid)
  await page.locator('input[name=password]').fill(`secret-${uid}`)
  await page.locator('input[name=password]').press('Enter')
  await page.waitForURL(`${origin}/**`)
  // The portal's own.
  errorsOf(page).length = 0
}

/** @param {string} uid @param {string} path */
async function signIn(uid, path = 'chat') {
  const page = await visit(browser, `${origin}/${path}`)
  await page.getByRole('button', { name: 'Sign in' }).click()
  await logIn(page, uid)
  return page
}

test("two people of the directory's group chat, and another is refused", async () => {
  const [ann, bob, eve] = [await signIn('ann'), await signIn('bob'), await signIn('eve')]
  await signedInAs(ann, 'Ann Lee')
  await signedInAs(bob, 'Bob Müller')
  await eve.getByRole('alert').getByText('Your account does not have access').waitFor()
  await startChat(ann, 'mül', 'Bob Müller')
  await write(ann, 'From the directory')
  await bob.getByRole('option', { name: 'Ann Lee' }).click()
  await sees(bob, 'From the directory')
  assert.equal((await cluster.call('GET', '/v1/users/bob/devices')).devices.length, 1)
})

test("only the administrators' group opens the console", async () => {
  await (await signIn('ann', 'console')).getByRole('link', { name: 'Policies' }).waitFor()
  await (await signIn('bob', 'console')).getByRole('alert').getByText('does not have access').waitFor()
})
