// The API reference's UI strings, in English and Chinese. Text from the OpenAPI document is not translated.

import { words } from '../shared/language.js'

const EN = {
  title: 'API reference',
  skip: 'Skip to content',
  filter: 'Find an operation or a field',
  console: 'Console',
  all: 'All operations',
  operations: 'Operations',
  callers: 'Who may call it',
  anybody: 'Anyone, without a token.',
  tokens: 'Who may call',
  nothing: 'No matching operations.',
  file: 'Machine-readable version:',
  deprecated: 'Deprecated',

  parameters: 'Parameters',
  body: 'Body',
  answers: 'Responses',
  example: 'Example',
  required: 'required',
  optional: 'optional',
  preset: 'default',
  characters: 'characters',
  items: 'items',
  one_of: 'Either',
  or: 'or',
  fields: 'Fields',

  try: 'Try it',
  token: 'Token',
  token_hint: 'Kept until this page is closed.',
  token_console: 'Leave empty to use the console’s token for',
  send: 'Send',
  fresh: 'New example',
  in_terminal: 'In a terminal',
  terminal_token: 'holds the token.',
  websocket: 'This opens a WebSocket. In a browser’s console:',
  no_answer: 'No response. Is the node running?',
  slow: 'Timed out after 30 seconds. The request may have succeeded.',
  away: 'The node is not responding.',
  again: 'Try again',
  empty: 'Empty body.',
}

/** @type {typeof EN} */
const ZH = {
  title: 'API 参考',
  skip: '跳到内容',
  filter: '查找操作或字段',
  console: '控制台',
  all: '全部操作',
  operations: '操作',
  callers: '谁可以调用',
  anybody: '任何人，无需令牌。',
  tokens: '谁可以调用',
  nothing: '没有匹配的操作。',
  file: '供程序使用：',
  deprecated: '已过时',

  parameters: '参数',
  body: '请求体',
  answers: '应答',
  example: '示例',
  required: '必填',
  optional: '不一定有',
  preset: '默认',
  characters: '个字符',
  items: '项',
  one_of: '二选一：',
  or: '或',
  fields: '字段',

  try: '试一试',
  token: '令牌',
  token_hint: '保留到此页面关闭为止。',
  token_console: '留空则使用控制台的令牌：',
  send: '发送',
  fresh: '新示例',
  in_terminal: '在终端中',
  terminal_token: '是令牌。',
  websocket: '这会打开 WebSocket。在浏览器的控制台中：',
  no_answer: '没有应答。节点在运行吗？',
  slow: '30 秒内没有应答。可能已经执行。',
  away: '节点没有应答。',
  again: '重试',
  empty: '内容为空。',
}

export const { say, translate } = words(EN, ZH)

/** @typedef {keyof typeof EN} Word */
