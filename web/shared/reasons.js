// The texts for the reasons of the errors that pages meet outside a chat's elements. A node's message is for developers.

import { words } from './language.js'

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
    access_ended: 'Your access has ended. Ask your administrator for help.',
    wrong_signature: 'This link is not valid.',
    limit_reached: 'You have reached a limit. Try again later.',
    uploads_off: 'Files cannot be uploaded here.',
    file_too_large: 'The file is too large.',
    over_quota: 'Your storage quota is used up.',
  },
  {
    no_provider: '本页面没有登录服务。请向管理员索取链接。',
    provider_unavailable: '登录服务没有响应。请几分钟后重试。',
    sign_in_unconfirmed: '登录未能完成。请重新开始；如果仍然失败，请告知管理员。',
    claim_missing: '登录服务没有提供你的完整账号信息。请告知管理员。',
    not_admitted: '你的账号没有访问权限。请联系管理员添加。',
    user_taken: '你的用户名在这里不可用。请联系管理员。',
    invitation_ended: '此邀请已被使用或已失效。请索取新的邀请。',
    access_ended: '你的访问权限已终止。请联系管理员。',
    wrong_signature: '此链接无效。',
    limit_reached: '你已达到限额。请稍后重试。',
    uploads_off: '这里不能上传文件。',
    file_too_large: '文件过大。',
    over_quota: '你的存储配额已用完。',
  },
)

/** The text for an error's reason, if it has one. A filter writes its own. @param {any} error @returns {string | undefined} */
export function reasonText({ reason, message }) {
  if (reason === 'filtered') return message
  const text = say(reason)
  return text === String(reason) ? undefined : text
}
