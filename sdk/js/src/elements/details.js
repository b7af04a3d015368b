// The conversation details dialog: name, notifications and members, with the actions that the user's role allows.

import { drawAbout, drawChannelActions, levelChoice, linkButton } from './channel-details.js'
import { isGuest } from './channels.js'
import { actionButton, button, confirm, iconButton, openFormDialog } from './controls.js'
import { el } from './dom.js'
import { openMenu } from './menu.js'
import { nameField, openAddMembers } from './new-chat.js'
import { PagedList } from './paged.js'
import { drawAvatar, drawPerson } from './portrait.js'
import { h } from './render.js'
import { isMuted, may } from './rights.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Member} Member
 * @typedef {import('./menu.js').Action} Action
 * @typedef {(action: Promise<unknown>) => void} Attempt
 * @typedef {(request: () => Promise<unknown>) => void} Change
 */

/** @param {Context} context @param {Conversation} opened @param {{ markUnread: () => void, left: () => void }} chat */
export function openDetails(context, { id, kind, with: other, preview }, chat) {
  const { client, host, say, online } = context
  const members = kind === 'direct' || preview ? undefined : new Members(context, id)
  const [drawLevels, drawLink] = [levelChoice(context, id), linkButton(context, id)]
  const rename = () => {
    const name = nameField(context.rowOf(id)?.name ?? '')
    const fields = [el('label', { class: 'labelled' }, say('groupName'), name)]
    openFormDialog(context, { title: say('rename'), action: say('save'), fields }, () =>
      client.changeConversation(id, { name: name.value.trim() }),
    )
    name.select()
  }
  const markUnread = () => {
    dialog.close()
    chat.markUnread()
  }
  const left = () => {
    dialog.close()
    chat.left()
  }
  const mute = (/** @type {boolean} */ on) => context.awaitQueued(client.setNotifications(id, !on))
  const pin = (/** @type {boolean} */ pinned) => online(() => client.arrange(id, { pinned }))
  const hide = () => {
    const question = { title: say('hide'), text: say('hideText'), action: say('hideAction') }
    confirm(context, question, () => client.arrange(id, { hidden: true }), left)
  }
  const drawBlockSwitch = other && other !== client.user ? blockSwitch(context, other) : undefined
  const draw = (/** @type {Attempt} */ attempt) => {
    const conversation = context.rowOf(id)
    if (!conversation || conversation.preview !== preview) return undefined
    const subject = context.subjectOf(conversation)
    const isChannel = host.hasChannels && kind !== 'direct'
    const isSilent = conversation.notifications === false
    const leave = () => {
      const question = {
        title: say('leaveTitle', { title: subject.title }),
        text: say('leaveText'),
        action: say('leave'),
        worksOffline: true,
      }
      confirm(context, question, () => context.awaitQueued(client.leave(id)), left)
    }
    const heading = [
      h(
        'div',
        { class: 'identity' },
        drawAvatar(context, 'details', subject),
        h('p', { class: 'who' }, subject.title),
        members &&
          may(conversation, 'change') &&
          iconButton('edit', say('rename'), rename, { part: 'rename' }),
      ),
      isChannel && drawAbout(context, conversation),
    ]
    if (preview) return [...heading, h('div', { class: 'people' }, drawLink(attempt))]
    return [
      ...heading,
      host.hasChannels && drawLevels(conversation, attempt),
      h(
        'div',
        { class: 'people' },
        !host.hasChannels &&
          actionButton('silent', say('muteChat'), () => attempt(mute(!isSilent)), {
            part: 'mute-chat',
            role: 'switch',
            'aria-checked': String(isSilent),
          }),
        drawLink(attempt),
        conversation.last && actionButton('unread', say('markUnread'), markUnread, { part: 'mark-unread' }),
        // Pinning and hiding only have an effect on a list.
        ...(context.host.partner
          ? [
              actionButton('pin', say('pin'), () => attempt(pin(!conversation.pinned)), {
                part: 'pin',
                role: 'switch',
                'aria-checked': String(conversation.pinned ?? false),
              }),
              actionButton('hide', say('hide'), hide, { part: 'hide' }),
            ]
          : []),
        drawBlockSwitch?.(attempt),
        members &&
          may(conversation, 'add') &&
          !isGuest(context) &&
          actionButton(
            'plus',
            say('addMembers'),
            () => openAddMembers(context, conversation, members.refresh),
            {
              part: 'add-members',
            },
          ),
        ...(isChannel ? drawChannelActions(context, conversation, attempt) : []),
        members &&
          may(conversation, 'leave') &&
          actionButton('leave', say(kind === 'channel' ? 'leaveChannel' : 'leaveGroup'), leave, {
            class: 'danger',
            part: 'leave',
          }),
      ),
      ...(members?.draw(conversation, attempt) ?? []),
    ]
  }
  const stops = /** @type {const} */ (['member', 'conversation']).map((event) =>
    client.on(event, ({ conversation }) => conversation === id && members?.refresh(), {
      onSkip: () => members?.refresh(),
    }),
  )
  const dialog = context.liveDialog(say('details'), draw, stops)
}

/** Draws the switch that blocks a user. @param {Context} context @param {string} user */
function blockSwitch({ client, say, changed, online }, user) {
  let isBlocked = false
  const load = async () => {
    isBlocked = (await client.relations()).some((relation) => relation.user === user && relation.blocked)
    changed()
  }
  load().catch(() => {})
  const toggle = () => client.setRelation(user, { blocked: !isBlocked }).then(load)
  return (/** @type {Attempt} */ attempt) =>
    actionButton('ban', say('block'), () => attempt(online(toggle)), {
      part: 'block',
      role: 'switch',
      'aria-checked': String(isBlocked),
    })
}

/** A group's members, and those who are banned from it. */
class Members {
  /** @type {{ banned: string[], member_count?: number }} */
  #summary = { banned: [] }
  /** @type {PagedList<Member>} */
  #list
  #context

  /** @param {Context} context @param {string} conversation */
  constructor(context, conversation) {
    const { client } = context
    this.#context = context
    this.#list = new PagedList(context, async (range) => {
      const [{ members, next }, summary] = await Promise.all([
        client.request('members', { conversation, ...range }),
        range.after ? this.#summary : client.conversation(conversation),
      ])
      this.#summary = summary
      return { items: members, next }
    })
    this.refresh = this.#list.refresh
  }

  /** @param {Conversation} conversation @param {Attempt} attempt */
  draw(conversation, attempt) {
    const context = this.#context
    const { client, say } = context
    const { banned, member_count: n = conversation.member_count ?? 1 } = this.#summary
    /** @type {Change} */
    const change = (request) => attempt(context.online(request).then(this.refresh))
    const drawMember = (/** @type {Member} */ member) => {
      const { user, role } = member
      const notes = [
        context.listedId(user),
        user === client.user && say('you'),
        role !== 'member' && say(role),
        isMuted(member) && say('muted'),
      ]
      const [title, actions] = [
        say('manage', { name: context.distinctNameOf(user) }),
        this.#actions(conversation, member, change),
      ]
      const manage = (/** @type {Event} */ event) =>
        openMenu(context, /** @type {Element} */ (event.currentTarget), { title, actions })
      return h(
        'li',
        { key: user, part: 'member' },
        ...drawPerson(context, 'member', user, notes.filter(Boolean).join(' · ')),
        actions.length && iconButton('more', title, manage, { 'aria-haspopup': 'menu' }),
      )
    }
    const drawBanned = (/** @type {string} */ user) =>
      h(
        'li',
        { key: user },
        ...drawPerson(context, 'banned', user, context.listedId(user)),
        button(say('unban'), () => change(() => client.ban(conversation.id, user, false)), {
          class: 'text-button',
        }),
      )
    return [
      h(
        'div',
        {},
        h('h3', {}, say(n > 1 ? 'members' : 'oneMember', { n })),
        this.#list.draw(say('groupWith'), drawMember),
      ),
      banned.length > 0 &&
        h(
          'div',
          {},
          h('h3', {}, say('banned')),
          h('ul', { class: 'people', 'aria-label': say('banned') }, ...banned.map(drawBanned)),
        ),
    ]
  }

  /** @param {Conversation} conversation @param {Member} member @param {Change} change @returns {Action[]} */
  #actions(conversation, member, change) {
    const context = this.#context
    const { client, say } = context
    const { user, role } = member
    if (user === client.user || role === 'owner') return []
    const [isOwner, isOrdinaryMember, on] = [
      conversation.role === 'owner',
      role === 'member',
      !isMuted(member),
    ]
    const mayRestrain = isOrdinaryMember && may(conversation, 'mute')
    /** @param {'remove' | 'ban'} key @param {() => Promise<void>} act @returns {Action} */
    const destructive = (key, act) => {
      const question = {
        title: say(`${key}Title`, { name: context.distinctNameOf(user) }),
        text: say(`${key}Text`),
        action: say(key),
      }
      return {
        label: say(key),
        icon: key === 'ban' ? key : 'leave',
        part: `${key}-member`,
        isDestructive: true,
        run: () => confirm(context, question, act, this.refresh),
      }
    }
    const handOver = () => {
      const question = {
        title: say('makeOwnerTitle', { name: context.distinctNameOf(user) }),
        text: say('makeOwnerText'),
        action: say('makeOwner'),
      }
      confirm(context, question, () => client.setRole(conversation.id, user, 'owner'), this.refresh)
    }
    const maySetRole = may(conversation, 'set_role') && !(isOrdinaryMember && isGuest(context, user))
    /** @type {(Action | false)[]} */
    const actions = [
      maySetRole && {
        label: say(isOrdinaryMember ? 'makeAdmin' : 'dismissAdmin'),
        icon: 'group',
        part: 'set-role',
        run: () => change(() => client.setRole(conversation.id, user, isOrdinaryMember ? 'admin' : 'member')),
      },
      maySetRole &&
        context.host.hasChannels && {
          label: say('makeOwner'),
          icon: 'flag',
          part: 'make-owner',
          run: handOver,
        },
      mayRestrain && {
        label: say(on ? 'mute' : 'unmute'),
        icon: 'silent',
        part: 'mute-member',
        run: () => change(() => client.mute(conversation.id, user, { on })),
      },
      (isOrdinaryMember || isOwner) &&
        may(conversation, 'remove') &&
        destructive('remove', () => client.removeMembers(conversation.id, [user])),
      mayRestrain && destructive('ban', () => client.ban(conversation.id, user)),
    ]
    return actions.filter((action) => action !== false)
  }
}
