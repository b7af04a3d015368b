// `roost-im/react`: a context provider, and hooks for the client's observable values. Nothing here needs a DOM.
//
// Rendering never connects, so server rendering and the first render during hydration see the same empty values.

'use client'

import {
  createContext,
  createElement,
  useContext,
  useEffect,
  useMemo,
  useRef,
  useState,
  useSyncExternalStore,
} from 'react'
import { handOver, openSuccessor } from './hand-over.js'
import { Live } from './live.js'
import { Roost } from './roost.js'
import { userOf } from './token.js'

/**
 * @typedef {import('./roost.js').Events} Events
 * @typedef {import('./roost.js').Filter} Filter
 * @typedef {import('./roost.js').Options} Options
 * @typedef {import('./roost.js').Target} Target
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Optional<Options & { client: Roost | null, children: import('react').ReactNode }>} ProviderProps
 * @typedef {import('./types.js').Status['error']} Failure
 *
 * @typedef {object} HistoryState
 * @property {Message[]} messages oldest first, with pending sends last
 * @property {Conversation | undefined} conversation none before the first message to somebody
 * @property {boolean} loading it is not known yet whether there are messages
 * @property {Failure} error why messages could not be loaded
 * @property {boolean} more there are older messages
 * @property {boolean} moreNewer there are newer ones; only with `around`
 *
 * @typedef {object} HistoryActions they stay the same until the client or the target changes
 * @property {(limit?: number) => Promise<void>} older
 * @property {(limit?: number) => Promise<void>} newer
 * @property {(message: string | import('./roost.js').NewMessage) => Promise<Message>} send
 *   sends to this conversation, or to this thread
 * @property {() => void} typing call it at each key
 * @property {() => Promise<void>} read marks the loaded messages as read
 */

/** @type {never[]} */
const NONE = []
const NOTHING = {}
/** @type {import('./types.js').Status} */
const CONNECTING = { state: 'connecting' }
/** @type {HistoryState} */
const EMPTY = {
  messages: NONE,
  conversation: undefined,
  loading: false,
  error: undefined,
  more: false,
  moreNewer: false,
}
const LOADING = { ...EMPTY, loading: true }

const ignore = () => {}
const subscribeToNothing = () => ignore

/**
 * The error that prevents loading, if any. A lost connection does not count while there is stored data to show.
 * @param {import('./types.js').Status} status @param {unknown[]} shown
 */
const failureOf = ({ state, error }, shown) =>
  state === 'closed' || error?.code === 'unauthorized' || (state === 'connecting' && !shown.length)
    ? error
    : undefined

/** Holds a provider's client: either the `client` prop, or one that is created on first use and closed on unmount. */
class Session {
  #create
  #isMounted = false

  /** @param {Roost | undefined} given @param {((replace: () => void) => Roost) | undefined} create */
  constructor(given, create) {
    this.given = given
    this.client = new Live(given)
    this.#create = create
  }

  /**
   * Returns the client, creating it if needed: children's effects and handlers may run before the provider's effect.
   */
  get() {
    if (!this.client.value && this.#create) {
      const client = this.#create(() => this.#replace(client))
      this.client.set(client)
      this.#release()
    }
    return this.client.value
  }

  /** Replaces the client after another user has signed in to the site. @param {Roost} client */
  #replace(client) {
    if (client !== this.client.value) return
    handOver(client)
    this.client.set(undefined)
    this.get()
  }

  mount() {
    this.#isMounted = true
    this.get()
    return () => {
      this.#isMounted = false
      this.#release()
    }
  }

  /** Closes an unused client. This is deferred, since StrictMode unmounts and remounts immediately. */
  #release() {
    setTimeout(() => {
      if (this.#isMounted || !this.#create) return
      this.client.value?.close()
      this.client.set(undefined)
    })
  }
}

const SessionContext = createContext(/** @type {Session | undefined} */ (undefined))

/**
 * Gives the hooks below it a client. Pass your own as `client`, or the options of `new Roost` for one that the provider
 * opens and closes. That one is replaced when `nodes`, `user`, `device`, `kind`, `name` or a string `token` changes.
 * @param {ProviderProps} props
 * @returns {import('react').ReactElement}
 */
export function RoostProvider({ client, children, ...options }) {
  const { nodes, user, device, kind, name, token } = options
  const key = JSON.stringify([nodes, user, device, kind, name, typeof token === 'function' || token])
  // biome-ignore lint/correctness/useExhaustiveDependencies: `key` stands for the options that need a new client.
  const [session, latest] = useMemo(() => {
    // Each session has its own token reference, so that the previous user's client never gets the next user's token.
    const latest = { token }
    const create = (/** @type {() => void} */ replace) => {
      /** @type {string | undefined} */
      let firstUser
      const getToken = async () => {
        const next = await /** @type {() => string | Promise<string>} */ (latest.token)()
        firstUser ??= userOf(next)
        // Do not switch users on a custom store: the next user would see this user's messages and send their outbox.
        if (!user && !options.store && (userOf(next) ?? firstUser) !== firstUser) replace()
        return next
      }
      const all = { ...options, token: typeof token === 'string' ? token : getToken }
      return options.store || options.platform ? new Roost(all) : openSuccessor(all, '')
    }
    return /** @type {const} */ ([
      new Session(client ?? undefined, client || !token ? undefined : create),
      latest,
    ])
  }, [client, client ? '' : key])
  useEffect(() => {
    latest.token = token
  })
  useEffect(() => session.mount(), [session])
  return createElement(SessionContext.Provider, { value: session }, children)
}

function useSession() {
  const session = useContext(SessionContext)
  if (!session) throw new Error('the hooks of roost-im/react need a <RoostProvider> above them')
  return session
}

/** @template T @param {Live<T> | undefined} live @param {T} empty */
const useLive = (live, empty) =>
  useSyncExternalStore(
    live?.subscribe ?? subscribeToNothing,
    () => (live ? live.value : empty),
    () => empty,
  )

/** The client, except on a server and while hydrating. */
const useClient = () => useLive(useSession().client, undefined)

/** The provider's client. One that the provider opens is `undefined` on a server, in the first render, and without a token. */
export function useRoost() {
  const { given } = useSession()
  return useClient() ?? given
}

/** The provider's client for `<Chat>`, which also works without a provider. @returns {Roost | undefined} */
export function useOptionalRoost() {
  const session = useContext(SessionContext)
  return useLive(session?.client, undefined) ?? session?.given
}

/** The state of the connection. @returns {import('./types.js').Status} */
export function useStatus() {
  return useLive(useClient()?.status, CONNECTING)
}

/** The user's conversations, by latest activity. @param {Filter} [filter] @returns {Conversation[]} */
export function useConversations(filter) {
  return useLive(useClient()?.list(filter), NONE)
}

/** How many messages the user has not read. @param {import('./roost.js').BadgeFilter} [filter] @returns {number} */
export function useUnread(filter) {
  return useLive(useClient()?.badge(filter), 0)
}

/**
 * The user's conversations, with whether an empty list is still loading or has failed.
 * @param {Filter} [filter] @returns {{ conversations: Conversation[], loading: boolean, error: Failure }}
 */
export function useConversationList(filter) {
  const [conversations, status] = [useConversations(filter), useStatus()]
  const error = failureOf(status, conversations)
  const loading = !error && !conversations.length && status.state === 'connecting'
  return useMemo(() => ({ conversations, loading, error }), [conversations, loading, error])
}

/** A user's name, picture and data; empty until a node has answered. @param {string | null | undefined} user @returns {import('./types.js').Profile} */
export function useProfile(user) {
  const client = useClient()
  return useLive(user ? client?.profile(user) : undefined, NOTHING)
}

/**
 * Whether a user is online; `undefined` until that is known.
 * @overload
 * @param {string | null | undefined} user
 * @returns {boolean | undefined}
 */
/**
 * Which of these users are online. Users whose status is not known yet are omitted.
 * @overload
 * @param {string[]} users
 * @returns {Record<string, boolean>}
 */
/** @param {string | string[] | null | undefined} wanted @returns {boolean | undefined | Record<string, boolean>} */
export function usePresence(wanted) {
  const client = useClient()
  const key = JSON.stringify([wanted || []].flat())
  const users = useMemo(() => /** @type {string[]} */ (JSON.parse(key)), [key])
  useEffect(() => {
    client?.watch(users).catch(ignore)
  }, [client, users])
  // The snapshot is a string, so that changes to other users cause no render.
  const known = useSyncExternalStore(
    client?.online.subscribe ?? subscribeToNothing,
    () =>
      JSON.stringify(
        users.map((user) => [user, client?.online.value[user]]).filter(([, on]) => typeof on === 'boolean'),
      ),
    () => '[]',
  )
  /** @type {[string, boolean][]} */
  const entries = useMemo(() => JSON.parse(known), [known])
  const all = useMemo(() => Object.fromEntries(entries), [entries])
  return Array.isArray(wanted) ? all : entries[0]?.[1]
}

/**
 * A conversation's messages, with actions to page, send, signal typing and mark as read.
 * @param {Target | string | null | undefined} target a string is a conversation's ID; without one there are no messages
 * @param {import('./excerpt.js').Part} [part] the messages `around` a `seq`, or the replies in its `thread`
 * @returns {HistoryState & HistoryActions}
 */
export function useHistory(target, { around, thread } = {}) {
  const [session, client] = [useSession(), useClient()]
  const { conversation, to } =
    typeof target === 'string' ? { conversation: target, to: undefined } : (target ?? {})
  const store = useMemo(() => {
    const place = conversation ? { conversation } : to ? { to } : undefined
    return historyStore(session, client, place, { around, thread })
  }, [session, client, conversation, to, around, thread])
  const state = useSyncExternalStore(store.subscribe, store.snapshot, store.initial)
  return useMemo(() => ({ ...state, ...store.actions }), [state, store])
}

/** @param {Session} session @param {Roost | undefined} client @param {Target | undefined} target @param {import('./excerpt.js').Part} part */
function historyStore(session, client, target, part) {
  const isExcerpt = part.around !== undefined || part.thread !== undefined
  const initial = target ? LOADING : EMPTY
  const state = new Live(initial)
  // An excerpt (a thread, or the messages around one) must be closed, so it is created only in `subscribe`.
  /** @type {import('./history.js').History | import('./excerpt.js').Excerpt | undefined} */
  let list = target && !isExcerpt ? client?.history(target) : undefined

  /** Why the last page failed. @type {Failure} */
  let failure
  /**
   * The result of the access check for a conversation that is not in the user's list.
   * @type {{ refusal?: Failure } | undefined}
   */
  let access

  const refresh = () => {
    if (!list || !client) return
    const { value: messages, conversation, more, moreNewer } = list
    const status = client.status.value
    const error = failureOf(status, messages) ?? (conversation ? failure : access?.refusal)
    const isExpected = conversation ? more : Boolean(target?.conversation) || status.state === 'connecting'
    const loading = !error && !messages.length && isExpected
    const next = { messages, conversation, loading, error, more, moreNewer }
    const names = /** @type {(keyof HistoryState)[]} */ (Object.keys(next))
    if (names.some((name) => next[name] !== state.value[name])) state.set(next)
  }
  /**
   * Loads a page and then refreshes, since a list does not notify its listeners of an empty page.
   * @param {'older' | 'newer'} direction @param {unknown} [limit]
   */
  const load = (direction, limit) => {
    // When used as a click handler, this gets an event as `limit`.
    const page = list?.[direction](typeof limit === 'number' ? limit : undefined) ?? Promise.resolve()
    const settle = (/** @type {Failure} */ error) => {
      failure = error
      refresh()
    }
    page.then(() => settle(undefined), settle)
    return page
  }
  const checkAccess = () => {
    if (list?.conversation) access = undefined
    else if (!access && target?.conversation) {
      /** @type {{ refusal?: Failure }} */
      const check = {}
      access = check
      client?.conversation(target.conversation).catch((error) => {
        check.refusal = error
        refresh()
      })
    }
  }
  const changed = () => {
    checkAccess()
    refresh()
    if (state.value.loading && state.value.more) load('older')
  }
  refresh()

  /** @param {() => void} listener */
  const subscribe = (listener) => {
    if (!client || !target) return ignore
    const subscribed = isExcerpt ? client.history(target, part) : client.history(target)
    list = subscribed
    // A history sees a new conversation just after the conversation list does. Defer, or the history would appear
    // empty.
    const onListChange = () =>
      subscribed.conversation && !state.value.conversation ? void Promise.resolve().then(changed) : changed()
    const stops = [subscribed, client.status].map((live) => live.subscribe(changed))
    stops.push(client.conversations.subscribe(onListChange), state.subscribe(listener))
    return () => {
      for (const stop of stops) stop()
      // Another component may be showing the same excerpt.
      if (isExcerpt && !subscribed.isObserved) subscribed.close()
    }
  }

  /** @type {HistoryActions} */
  const actions = {
    older: (limit) => load('older', limit),
    newer: (limit) => load('newer', limit),
    send: (message) => {
      const roost = session.get()
      if (!roost || !target)
        return Promise.reject(new Error(`there is no ${roost ? 'conversation' : 'client'} to send with`))
      return roost.send({
        thread: part.thread,
        ...(typeof message === 'string' ? { body: message } : message),
        ...target,
      })
    },
    typing: () => {
      if (list?.conversation) client?.typing(list.conversation.id)
    },
    read: async () => {
      const messages = list?.value.filter(({ place }) => !place) ?? []
      // Stop before a reply that is still streaming: it causes a notification only if it is unread when it completes.
      const firstStreaming = messages.findIndex(
        ({ streaming, sender }) => streaming && sender !== client?.user,
      )
      const newest = messages[(firstStreaming < 0 ? messages.length : firstStreaming) - 1]
      if (newest) await client?.read(newest)
    },
  }
  return { subscribe, snapshot: () => state.value, initial: () => initial, actions }
}

/**
 * A file's signed URL, renewed before it expires: `undefined` until there is one, `null` if the user cannot read the file.
 * @param {import('./types.js').FileRef | null | undefined} file
 * @param {{ thumbnail?: boolean | undefined }} [options]
 * @returns {string | null | undefined}
 */
export function useFileUrl(file, { thumbnail } = {}) {
  const client = useClient()
  const { id, conversation, seq, profile } = file ?? {}
  const request = useMemo(
    () => (client && id ? { client, file: { id, conversation, seq, profile }, thumbnail } : undefined),
    [client, id, conversation, seq, profile, thumbnail],
  )
  const [found, setFound] = useState(
    /** @type {{ wanted: unknown, url: string | null } | undefined} */ (undefined),
  )
  useEffect(
    () => request?.client.files.watchUrl(request.file, (url) => setFound({ wanted: request, url }), request),
    [request],
  )
  if (useStatus().error?.code === 'logged_out') return null
  return found?.wanted === request ? found?.url : undefined
}

/**
 * Calls the newest `listener` for each of the client's events, as `roost.on` does.
 * @template {keyof Events} Name
 * @param {Name} name
 * @param {(event: Events[Name]) => void} listener
 */
export function useRoostEvent(name, listener) {
  const client = useClient()
  const latest = useRef(listener)
  useEffect(() => {
    latest.current = listener
  })
  useEffect(() => client?.on(name, (event) => latest.current(event)), [client, name])
}
