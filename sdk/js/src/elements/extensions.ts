// What a page can replace or add. Each is a property of the elements.

import type { SendOptions, Target } from '../roost.js'
import type { Attachment, Conversation, Message } from '../types.js'
import type { Labels } from './words.js'

export interface Person {
  user: string
  /** Shown if the user's profile has no name. */
  name?: string | undefined
}

/** A message that the user has written. A file that is still being uploaded has an empty `id`. */
export type Outgoing = Target & Omit<SendOptions, 'files'> & { body: string; files: Attachment[] }

export interface MessageAction {
  label: string
  /** A failure is shown to the user. */
  run: (message: Message) => unknown
}

export interface HeaderSubject {
  title: string
  /** There is none before the first message to somebody. */
  conversation: Conversation | undefined
  /** The other user of a direct conversation. */
  user: string | undefined
}

export interface AvatarSubject {
  /** A user's or a conversation's. */
  id: string
  kind: 'user' | 'conversation'
  title: string
  /** Of the uploaded picture; empty for none. */
  url: string
}

/**
 * Returns what is shown, or nothing for the default. A string is text. `previous` is the node that it returned last
 * for this place, which it may update and return. `signal` aborts when that place is gone.
 */
export type Renderer<Subject> = (
  subject: Subject,
  place: { previous: Node | undefined; signal: AbortSignal },
) => Node | string | false | null | undefined

// biome-ignore lint/suspicious/noConfusingVoidType: a function without a `return` leaves the message as it is.
type Verdict = Outgoing | boolean | null | void

export interface Extensions {
  /** Names users whose profile has no name. */
  names?: ((user: string) => string | undefined) | undefined
  labels?: Labels | undefined
  /** Finds people by name. With `conversation` it is for a mention, and should return only members. */
  findPeople?:
    | ((
        text: string,
        options: { conversation?: string; signal: AbortSignal },
      ) => Person[] | Promise<Person[]>)
    | undefined
  renderAvatar?: Renderer<AvatarSubject> | undefined
  renderHeader?: Renderer<HeaderSubject> | undefined
  renderMessage?: Renderer<Message> | undefined
  /** More entries for a message's menu. */
  messageActions?: ((message: Message) => MessageAction[] | undefined) | undefined
  /** Returns the message to send. `false`, `null` or an error cancels, and leaves the text in the field. */
  beforeSend?: ((message: Outgoing) => Verdict | Promise<Verdict>) | undefined
  /** The reactions to choose from. The first five are beside a message. */
  reactions?: string[] | undefined
}
