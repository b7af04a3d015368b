// How well a name matches what the user has typed.

/** Without case, accents and width. @param {string} text */
const fold = (text) => text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase()

/**
 * 4 for the same name, 3 for its beginning, 2 for beginnings of its words, 1 for any parts, and otherwise 0.
 * @param {string} name @param {string} typed
 */
export function matchOf(name, typed) {
  const [whole, wanted] = [fold(name), fold(typed)]
  if (whole.startsWith(wanted)) return whole === wanted ? 4 : 3
  const [words, parts] = [whole.split(/[^\p{L}\p{N}]+/u), wanted.split(/\s+/)]
  if (parts.every((part) => words.some((word) => word.startsWith(part)))) return 2
  return Number(parts.every((part) => whole.includes(part)))
}
