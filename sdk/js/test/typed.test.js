// Tests what the elements make of a typed text.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { endsInCode, mentionsAll, mentionsIn, proseOf, withTidyFences } from '../src/elements/typed.js'

/** @type {import('../src/elements/typed.js').Person[]} */
const MEMBERS = [
  ['ben', 'Ben Ray'],
  ['u2', 'Ben Rayner'],
  ['cat@corp.test', 'Cat 王小明'],
  ['u4', '王小明'],
  ['u5', 'Zoë (Ops)'],
  ['u6', 'Dee Park'],
  ['u7', 'Dee Park'],
]

test('a name or an ID after an @ mentions its members', () => {
  /** @type {[string, string[]][]} */
  const cases = [
    ['@Ben Ray typed by hand', ['ben']],
    ['@ben rayner, and (@BEN).', ['u2', 'ben']],
    ['@cat@corp.test', ['cat@corp.test']],
    ['@Cat look', ['cat@corp.test']],
    ['请＠王小明看一下', ['u4']],
    ['@Zoë (Ops)?', ['u5']],
    ['@Dee Park', ['u6', 'u7']],
    ['@Dee @bene @bené @ben.smith a@ben @ @nobody', []],
    ['`@ben` https://social.test/@ben\n```\n@ben\n```', []],
  ]
  for (const [text, users] of cases)
    assert.deepEqual(mentionsIn(proseOf(text, true), [], MEMBERS).users, users, text)
  assert.deepEqual(mentionsIn('@Dee Park', [['u7', 'Dee Park']], MEMBERS).users, ['u7'])
})

test('everybody is mentioned only by a whole word', () => {
  const texts = [
    '@channel',
    'hi @All!',
    '@所有人请看',
    '@here now',
    '@hereford',
    '@channels',
    '@all-hands',
    'x@all',
    '`@channel`',
  ]
  assert.deepEqual(
    texts.filter((text) => mentionsAll(proseOf(text, true))),
    texts.slice(0, 4),
  )
})

test('code beside a fence stays in its block, and proper Markdown stays as it is', () => {
  assert.equal(withTidyFences('```a = 1\nb = 2```'), '```\na = 1\nb = 2\n```')
  assert.equal(withTidyFences('See\n```js\nf()```\nok'), 'See\n```js\nf()\n```\nok')
  for (const text of [
    '```sh\na\n```\nand\n```\nb\n```',
    '```one line```',
    '````md\n```js\nf()\n```\n````',
    '```\nopen',
  ])
    assert.equal(withTidyFences(text), text)
  assert.deepEqual(['```', '```js\na', '```\na\n```', 'type ``` first'].map(endsInCode), [
    true,
    true,
    false,
    false,
  ])
})
