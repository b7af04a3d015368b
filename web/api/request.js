// Builds the request of the "Try it" form, both for `fetch` and as a curl command.

/** @typedef {import('./description.js').Operation} Operation */
/** @typedef {{ method: string, url: string, headers: Record<string, string>, body?: string }} Request */

/**
 * @param {Operation} operation
 * @param {(parameter: import('./description.js').Parameter) => string} value what was given for a parameter
 * @param {string} [body]
 * @returns {Request} its address begins with `/`
 */
export function request({ method, path, parameters, body: wanted }, value, body = '') {
  const given = parameters.map((one) => ({ ...one, value: value(one) })).filter((one) => one.value !== '')
  const query = new URLSearchParams()
  /** @type {Record<string, string>} */
  const headers = {}
  let url = path
  for (const { name, in: place, value } of given)
    if (place === 'path') url = url.replace(`{${name}}`, encodeURIComponent(value))
    else if (place === 'query') query.append(name, value)
    else if (place === 'header') headers[name] = value
  if (wanted && body) headers['Content-Type'] = wanted.type
  return {
    method,
    url: query.size ? `${url}?${query}` : url,
    headers,
    ...(wanted && body && { body }),
  }
}

/** The curl command takes its token from the same variable as the `roost` CLI. */
const TOKEN = 'Authorization: Bearer $ROOST_TOKEN'

/** @param {Request} request @param {string} origin @param {boolean} asksToken */
export function curl({ method, url, headers, body }, origin, asksToken) {
  const named = Object.entries(headers).map(([name, value]) => `-H ${quoted(`${name}: ${value}`)}`)
  return [
    `curl ${method === 'GET' ? '' : `-X ${method} `}${quoted(origin + url)}`,
    ...(asksToken ? [`-H "${TOKEN}"`] : []),
    ...named,
    // Joining lines is safe, since a JSON string cannot contain a raw line break.
    ...(body ? [`-d ${quoted(body.replaceAll(/\n\s*/g, ' '))}`] : []),
  ].join(' \\\n  ')
}

/** Quotes a text for a POSIX shell. @param {string} text */
const quoted = (text) => `'${text.replaceAll("'", `'\\''`)}'`
