// Keeps a user's text from changing the direction of the words around it (Unicode's bidirectional algorithm, UAX #9).

const [FIRST_STRONG_ISOLATE, POP_ISOLATE, POP_FORMATTING] = ['\u2068', '\u2069', '\u202c']

/** Embeddings, overrides, isolates, and what ends them. */
const CONTROLS = /[\u202a-\u202e\u2066-\u2069]/
/** Characters that end a paragraph, and with it every isolate. */
const BREAKS = ['\n', '\r', '\x1c', '\x1d', '\x1e', '\x85', '\u2029']
/** The right-to-left mark, and the blocks of right-to-left scripts. */
const RIGHT_TO_LEFT = /[\u200f\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u

/** Closes every directional control that the text opens, and drops unmatched terminators. @param {string} text */
export function balance(text) {
  if (!CONTROLS.test(text)) return text
  /** What ends each open control, innermost last. @type {string[]} */
  const open = []
  let isolates = 0
  let balanced = ''
  for (const character of text) {
    if (character === POP_FORMATTING) {
      if (open.at(-1) === character) balanced += open.pop()
    } else if (character === POP_ISOLATE) {
      if (!isolates) continue
      isolates--
      open.length = open.lastIndexOf(character)
      balanced += character
    } else {
      if (BREAKS.includes(character)) {
        balanced += open.splice(0).reverse().join('')
        isolates = 0
      } else if (CONTROLS.test(character)) {
        const isIsolate = character >= '\u2066'
        open.push(isIsolate ? POP_ISOLATE : POP_FORMATTING)
        isolates += Number(isIsolate)
      }
      balanced += character
    }
  }
  return balanced + open.reverse().join('')
}

/** Wraps a text for use inside a sentence, so that its direction does not affect the rest. @param {string} text */
export function isolate(text) {
  if (!CONTROLS.test(text) && !RIGHT_TO_LEFT.test(text)) return text
  const line = BREAKS.reduce((line, end) => line.replaceAll(end, ' '), text)
  return FIRST_STRONG_ISOLATE + balance(line) + POP_ISOLATE
}

/** The direction of a text's first letter. @param {string} text */
export const directionOf = (text) => (RIGHT_TO_LEFT.test(/\p{L}/u.exec(text)?.[0] ?? '') ? 'rtl' : 'ltr')
