// What a typed text means: whom it mentions, and where its code blocks are.

import { splitMentions } from './links.js'

/** @typedef {[user: string, name: string]} Person */

/** The words that address all members after an `@`. */
export const EVERYBODY = ['channel', 'all', 'everyone', 'here', '所有人']

/** A user's first name, and an ID without its e-mail domain. @param {Person} person */
const shortNamesOf = ([user, name]) => [name.split(/\s/)[0], user.split('@')[0]].filter(Boolean)

/** All that can stand for a user after an `@`. @param {Person} person */
export const aliasesOf = (person) => [...person, ...shortNamesOf(person)]

/** A text without its addresses and code, in which an `@` mentions nobody. @param {string} text @param {boolean} isMarkdown */
export const proseOf = (text, isMarkdown) =>
  (isMarkdown ? text.replace(/```[\s\S]*?(```|$)|`[^`\n]+`/g, ' ') : text).replace(/https?:\/\/[!-~]+/gi, ' ')

/** @param {string} prose */
export const mentionsAll = (prose) =>
  splitMentions(prose, EVERYBODY).some((_, at, pieces) => at % 2 && !continues(pieces[at + 1]))

/** Whether a name goes on, as in `@ann.lee` or `@all-hands`. @param {string} rest */
const continues = (rest) => /^[.@-]\w/.test(rest)

/**
 * The users whom a text mentions. A name that the writer picked from the suggestions means only that user. Otherwise a
 * name or ID means all who have it, and a short name counts only if it is unique.
 * @param {string} prose @param {Person[]} picked @param {Person[]} members
 * @returns {{ users: string[], rest: string }} `rest` is the text without those mentions
 */
export function mentionsIn(prose, picked, members) {
  const chosen = index(picked, ([, name]) => [name])
  const [full, short] = [index(members, (person) => person), index(members, shortNamesOf)]
  const pieces = splitMentions(prose, [...chosen.keys(), ...full.keys(), ...short.keys()])
  const usersOf = (/** @type {string} */ name, /** @type {string} */ rest) => {
    if (chosen.has(name)) return chosen.get(name)
    if (!name.includes(' ') && continues(rest)) return undefined
    return full.get(name) ?? (short.get(name)?.size === 1 ? short.get(name) : undefined)
  }
  const users = pieces.flatMap((piece, at) => [
    ...((at % 2 && usersOf(piece.toLowerCase(), pieces[at + 1])) || []),
  ])
  return { users: [...new Set(users)], rest: pieces.filter((_, at) => at % 2 === 0).join(' ') }
}

/** The users by each of their names, in lower case. @param {Person[]} people @param {(person: Person) => string[]} namesOf */
function index(people, namesOf) {
  /** @type {Map<string, Set<string>>} */
  const users = new Map()
  for (const person of people)
    for (const name of namesOf(person).map((name) => name.toLowerCase()))
      users.set(name, (users.get(name) ?? new Set()).add(person[0]))
  return users
}

/** Whether a text ends inside a code block. @param {string} text */
export const endsInCode = (text) => /^ *```/m.test(text) && text.split(/`{3,}/).length % 2 === 0

/**
 * Gives a code block's fences their own lines. People type code right beside them, where Markdown would drop the first
 * line and miss the end.
 * @param {string} text
 */
export const withTidyFences = (text) =>
  text.replace(/^```([^`\n]*)\n([\s\S]*?)```[ \t]*$/gm, (_, first, rest) => {
    const opening = /^[\w+#-]*\s*$/.test(first) ? first : `\n${first}`
    return `\`\`\`${opening}\n${/(^|\n) *$/.test(rest) ? rest : `${rest}\n`}\`\`\``
  })
