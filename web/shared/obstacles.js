// The states in which a person cannot go on. Each has a title that says why, and advice on what to do.
//
//   const obstacle = obstacleOf(error)                       nothing for any other error
//   el('h1', {}, titleOf(obstacle)), el('p', {}, adviceOn(obstacle))      as a whole page
//   obstacleText(obstacle)                                   both, for a note
//   if (passes(obstacle)) stop = keepTrying(() => resume())  recovers without the person's help

import { words } from './language.js'

/**
 * @typedef {'suspended' | 'signed_out' | 'account_deleted' | 'token_expired' | 'access_ended' | 'offline' | 'no_quorum' | 'incomplete_link'} Obstacle
 */

const titles = words(
  {
    suspended: 'Your account is suspended',
    signed_out: 'You were signed out',
    account_deleted: 'Your account was deleted',
    token_expired: 'Your sign-in has ended',
    access_ended: 'Your access has ended',
    offline: 'The server cannot be reached',
    no_quorum: 'The server is not available',
    incomplete_link: 'This link is incomplete',
  },
  {
    suspended: '你的账号已被停用',
    signed_out: '你已被退出登录',
    account_deleted: '你的账号已被删除',
    token_expired: '你的登录已结束',
    access_ended: '你的访问权限已终止',
    offline: '无法连接服务器',
    no_quorum: '服务器暂时不可用',
    incomplete_link: '此链接不完整',
  },
)

const advice = words(
  {
    suspended: 'Ask your administrator to end the suspension.',
    signed_out:
      'This was done on another of your devices, or by your administrator. Sign in again to continue.',
    account_deleted: 'Ask your administrator if you need a new one.',
    token_expired: 'Sign in again to continue.',
    access_ended: 'Ask your administrator for help.',
    offline: 'Check your connection, and try again.',
    no_quorum: 'Too few of its machines are running. Try again in a few minutes, or tell your administrator.',
    incomplete_link: 'Its end is missing. Copy the whole link, and open it again.',
    sentences: '{title}. {advice}',
  },
  {
    suspended: '请联系管理员恢复。',
    signed_out: '这是在你的另一台设备上或由管理员操作的。请重新登录以继续。',
    account_deleted: '如需新账号，请联系管理员。',
    token_expired: '请重新登录以继续。',
    access_ended: '请联系管理员。',
    offline: '请检查网络后重试。',
    no_quorum: '正在运行的机器太少。请几分钟后重试，或告知管理员。',
    incomplete_link: '链接的结尾缺失。请复制完整的链接并重新打开。',
    sentences: '{title}。{advice}',
  },
)

/** The reasons for which a node refuses a token. @type {Obstacle[]} */
const REFUSALS = ['suspended', 'signed_out', 'account_deleted', 'token_expired', 'access_ended']
/** The obstacles of errors that have no reason. @type {Record<string, Obstacle | undefined>} */
const BY_CODE = {
  unauthorized: 'token_expired',
  no_answer: 'offline',
  lost: 'offline',
  not_available: 'no_quorum',
  deadline_exceeded: 'no_quorum',
  incomplete_link: 'incomplete_link',
}
/** How often a page checks whether an obstacle has passed. */
const RETRY_MS = 5_000

/** @param {any} error of a page or of the SDK @returns {Obstacle | undefined} */
export function obstacleOf({ code, reason }) {
  return reason && reason !== 'other' ? REFUSALS.find((known) => known === reason) : BY_CODE[code]
}

/** Whether it can end without a new sign-in or link. @param {Obstacle | undefined} obstacle */
export const passes = (obstacle) =>
  ['suspended', 'access_ended', 'offline', 'no_quorum'].includes(obstacle ?? '')

/** @param {Obstacle} obstacle */
export const titleOf = (obstacle) => titles.say(obstacle)

/** @param {Obstacle} obstacle */
export const adviceOn = (obstacle) => advice.say(obstacle)

/** The title and the advice as one text. @param {Obstacle} obstacle */
export const obstacleText = (obstacle) =>
  advice.say('sentences', { title: titleOf(obstacle), advice: adviceOn(obstacle) })

/**
 * Repeats an attempt every few seconds, and at once when the network or the tab is back. Its failures are ignored.
 * @param {() => Promise<unknown>} attempt @returns {() => void} stops it
 */
export function keepTrying(attempt) {
  let isRunning = false
  const run = async () => {
    if (isRunning) return
    isRunning = true
    await attempt().catch(() => {})
    isRunning = false
  }
  const timer = setInterval(run, RETRY_MS)
  addEventListener('online', run)
  document.addEventListener('visibilitychange', run)
  return () => {
    clearInterval(timer)
    removeEventListener('online', run)
    document.removeEventListener('visibilitychange', run)
  }
}
