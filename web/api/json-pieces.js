// Tokenizes and indents JSON without parsing its values, so that numbers above 2^53 keep their precision.

const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s"{}[\],:]+/g

/** @typedef {{ text: string, kind: '' | 'key' | 'string' | 'value' }} JsonToken */

/** @param {string} json @returns {JsonToken[]} */
export function tokenizeJson(json) {
  const tokens = json.match(TOKENS) ?? []
  /** @type {JsonToken[]} */
  const output = []
  let depth = 0
  const line = () => `\n${'  '.repeat(depth)}`
  for (const [index, token] of tokens.entries()) {
    const next = tokens[index + 1]
    const empty = next === '}' || next === ']'
    let text = token
    if ('{['.includes(token)) {
      depth += 1
      text += empty ? '' : line()
    } else if ('}]'.includes(token)) {
      depth -= 1
      text = '{['.includes(tokens[index - 1]) ? token : line() + token
    } else if (token === ',') text += line()
    else if (token === ':') text += ' '
    const kind = token.startsWith('"') ? (next === ':' ? 'key' : 'string') : /^\W$/.test(token) ? '' : 'value'
    output.push({ text, kind })
  }
  return output
}
