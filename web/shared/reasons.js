// The texts for the reasons of the errors that pages meet outside a chat's elements. A node's message is for developers.

import { words } from './language.js'
import { obstacleOf, obstacleText } from './obstacles.js'

const { say } = words(
  {
    no_provider: 'This page has no sign-in service. Ask your administrator for a link.',
    provider_unavailable: 'The sign-in service does not respond. Try again in a few minutes.',
    sign_in_unconfirmed:
      'The sign-in could not be completed. Start again, and tell your administrator if it fails again.',
    claim_missing: 'The sign-in service did not send all details of your account. Tell your administrator.',
    not_admitted: 'Your account does not have access. Ask your administrator to add it.',
    user_taken: 'Your user name is not available here. Ask your administrator for help.',
    invitation_ended: 'This invitation was already used, or has ended. Ask for a new one.',
    guest: 'This is not possible for a guest.',
    needs_hub: 'This can only be done on the main server.',
    archived: 'This channel is archived.',
    credentials_needed: 'You were signed out, so you must enter your password. Sign in again.',
    credentials_not_asked:
      'The sign-in service did not ask for a password, and may still have the previous person’s session. Choose your own account.',
    provider_session_kept:
      'The sign-in service kept its session, and did not ask for a password. Sign out there, or use a private window, and sign in again.',
    directory_off: 'Finding people by name is turned off. Ask your administrator to turn it on.',
    wrong_signature: 'This link is not valid.',
    limit_reached: 'You have reached a limit. Try again later.',
    uploads_off: 'Files cannot be uploaded here.',
    file_too_large: 'The file is too large.',
    over_quota: 'Your storage quota is used up.',
    file_waiting: 'This file has not arrived here yet. Try again later.',
  },
  {
    no_provider: '本页面没有登录服务。请向管理员索取链接。',
    provider_unavailable: '登录服务没有响应。请几分钟后重试。',
    sign_in_unconfirmed: '登录未能完成。请重新开始；如果仍然失败，请告知管理员。',
    claim_missing: '登录服务没有提供你的完整账号信息。请告知管理员。',
    not_admitted: '你的账号没有访问权限。请联系管理员添加。',
    user_taken: '你的用户名在这里不可用。请联系管理员。',
    invitation_ended: '此邀请已被使用或已失效。请索取新的邀请。',
    guest: '访客不能进行此操作。',
    needs_hub: '此操作只能在主服务器上进行。',
    archived: '此频道已归档。',
    credentials_needed: '你已被退出登录，因此需要输入密码。请重新登录。',
    credentials_not_asked: '登录服务没有要求输入密码，可能仍保留着上一个人的会话。请选择你自己的账号。',
    provider_session_kept:
      '登录服务保留了原有会话，没有要求输入密码。请先在登录服务处退出，或使用无痕窗口，然后重新登录。',
    directory_off: '按名字查找成员的功能已关闭。请联系管理员开启。',
    wrong_signature: '此链接无效。',
    limit_reached: '你已达到限额。请稍后重试。',
    uploads_off: '这里不能上传文件。',
    file_too_large: '文件过大。',
    over_quota: '你的存储配额已用完。',
    file_waiting: '此文件尚未到达这里。请稍后重试。',
  },
)

/** The text for an error's reason, if it has one. A filter writes its own. @param {any} error @returns {string | undefined} */
export function reasonText({ reason, message }) {
  if (reason === 'filtered') return message
  const obstacle = obstacleOf({ reason })
  if (obstacle) return obstacleText(obstacle)
  const text = say(reason)
  return text === String(reason) ? undefined : text
}
