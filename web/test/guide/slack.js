// A small Slack workspace: its export, and a server for its one file.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import { freePort } from '../../../sdk/js/test/cluster.js'

export const PLAN = 'The plan, as a file.\n'

/** @param {string} id @param {string} real_name @param {object} [flags] */
function person(id, real_name, flags) {
  const name = real_name.split(' ')[0].toLowerCase()
  return { id, name, profile: { real_name, email: `${name}@example.org` }, ...flags }
}

/** @param {string} id @param {string} name @param {string[]} members @param {object} [flags] */
function channel(id, name, members, flags) {
  return { id, name, members, creator: 'UANN', created: 1_700_000_000, ...flags }
}

/** @param {number} second @param {string} user @param {string} text @param {object} [more] */
function message(second, user, text, more) {
  return { type: 'message', ts: `${1_700_000_100 + second}.000100`, user, text, ...more }
}

export class Slack {
  #port = freePort()
  origin = `http://127.0.0.1:${this.#port}`
  downloads = 0

  /** Serves the file until the test ends. @param {import('node:test').TestContext} test */
  async serve(test) {
    const server = createServer((_, response) => {
      this.downloads += 1
      response.setHeader('content-type', 'text/plain').end(PLAN)
    })
    test.after(() => server.close())
    await once(server.listen(this.#port, '127.0.0.1'), 'listening')
  }

  /** Writes `export.zip`. The final one has an edit and a further message. @param {string} folder @param {'rehearsal' | 'final'} stage */
  export(folder, stage) {
    const isFinal = stage === 'final'
    const plan = { id: 'FPLAN', name: 'plan.txt', mimetype: 'text/plain', url_private: `${this.origin}/plan` }
    const entries = {
      'users.json': [
        person('UANN', 'Ann Lee', { is_admin: true }),
        person('UBEN', 'Ben Ray'),
        person('UCAT', 'Cat Orr', { deleted: true }),
        person('UDAN', 'Dan Ash', { is_restricted: true }),
      ],
      'channels.json': [
        channel('CGENERAL', 'general', ['UANN', 'UCAT']),
        channel('CALERTS', 'alerts', ['UANN']),
        channel('COLD', 'old', [], { is_archived: true }),
      ],
      'groups.json': [channel('GPROJECT', 'project', ['UANN', 'UDAN'])],
      'general/2023-11-14.json': [
        message(1, 'UCAT', isFinal ? 'Welcome, all' : 'Welcome'),
        message(2, 'UANN', 'Our plan', { files: [plan] }),
        ...(isFinal ? [message(3, 'UANN', 'We move today')] : []),
      ],
      'old/2023-11-14.json': [message(4, 'UCAT', 'The budget of last year')],
      'project/2023-11-14.json': [message(5, 'UDAN', 'The budget of the project')],
    }
    const root = join(folder, stage)
    for (const [path, content] of Object.entries(entries)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), JSON.stringify(content))
    }
    execFileSync('python3', ['-m', 'zipfile', '-c', '../export.zip', ...readdirSync(root)], { cwd: root })
  }
}
