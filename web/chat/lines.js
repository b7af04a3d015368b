// All that this page asks of Roost's SDK, a line for each. The page shows these very lines beside the
// chat, by their source, and lights up the one that runs: see how.js.

import { Roost } from '/sdk/index.js'

/**
 * @typedef {import('/sdk/index.js').Options} Options
 * @typedef {import('/sdk/index.js').Attachment} Attachment
 * @typedef {import('/sdk/index.js').Conversation} Conversation
 * @typedef {import('/sdk/index.js').Message} Message
 * @typedef {{ conversation: string, to?: undefined } | { to: string, conversation?: undefined }} Target
 */

/** @param {Options} options */
const start = ({ nodes, user, token, WebSocket, fetch }) =>
  new Roost({ nodes, user, token, WebSocket, fetch })

/** @param {Roost} roost */
const steps = (roost) => ({
  /** @param {(list: Conversation[]) => void} show */
  list: (show) => roost.conversations.subscribe(show),
  /** @param {Target} target */
  messages: (target) => roost.history(target),
  /** @param {Target} target @param {number} seq */
  around: (target, seq) => roost.history(target, { around: seq }),
  /** @param {Target} target @param {number} seq */
  thread: (target, seq) => roost.history(target, { thread: seq }),
  /** @param {string} conversation @param {number} seq */
  message: (conversation, seq) => roost.message(conversation, seq),
  /** @param {Target & { body: string, content_type?: string, reply_to?: number, thread?: number, files?: Attachment[] }} message */
  send: (message) => roost.send(message),
  /** @param {File} file @param {import('/sdk/index.js').UploadOptions} options */
  upload: (file, { signal, onProgress }) => roost.files.upload(file, { signal, onProgress }),
  /** @param {Attachment} file */
  remove: (file) => roost.files.delete(file),
  /** @param {import('/sdk/index.js').FileRef} file @param {(url: string | null) => void} show @param {boolean} [thumbnail] */
  url: (file, show, thumbnail) => roost.files.watchUrl(file, show, { thumbnail }),
  /** @param {string} conversation */
  typing: (conversation) => roost.typing(conversation),
  /** @param {{ conversation: string, seq: number }} message */
  read: (message) => roost.read(message),
  /** @param {Message} message @param {string} body */
  edit: (message, body) => roost.edit({ ...message, body }),
  /** @param {Message} message */
  recall: (message) => roost.recall(message),
  /** @param {Message} message @param {string} text @param {boolean} on */
  react: ({ conversation, seq }, text, on) => roost.react(conversation, seq, text, on),
  /** @param {Message} message @param {string} reason */
  report: (message, reason) => roost.report({ ...message, reason }),
  /** @param {string} name @param {string[]} members */
  group: (name, members) => roost.createConversation({ name, members }),
  /** @param {string} conversation @param {{ pinned?: boolean, hidden?: boolean }} wish */
  arrange: (conversation, wish) => roost.arrange(conversation, wish),
  /** @param {string} user @param {(profile: import('/sdk/index.js').Profile) => void} show */
  profile: (user, show) => roost.profile(user).subscribe(show),
  /** @param {string[]} users */
  watch: (users) => roost.watch(users),
})

/** @typedef {ReturnType<typeof steps>} Steps */

/** @type {Set<(name: string) => void>} */
const watchers = new Set()

/** Calls `watcher` with the name of each line that runs. @param {(name: string) => void} watcher */
export const onRun = (watcher) => watchers.add(watcher)

/** @param {string} name */
const ran = (name) => {
  for (const watcher of watchers) watcher(name)
}

/** A person's client, and the lines that use it. @param {Options} options */
export function connect(options) {
  ran('start')
  const roost = start(options)
  const told = Object.entries(steps(roost)).map(([name, step]) => [
    name,
    (/** @type {any[]} */ ...input) => {
      ran(name)
      return /** @type {any} */ (step)(...input)
    },
  ])
  return { roost, lines: /** @type {Steps} */ (Object.fromEntries(told)) }
}

/** The lines as they stand in this file, by name. */
export const source = () =>
  Object.entries({ start, ...steps(/** @type {any} */ (undefined)) }).map(([name, line]) => ({
    name,
    code: String(line).replace(/^.*?=>\s*/s, ''),
  }))
