// Names that nobody else has. `crypto.randomUUID` is missing on plain HTTP, `getRandomValues` is not.

/**
 * Without `crypto` it uses `Math.random` and the time: the names must differ from the user's others, but are no secrets.
 * @param {Uint8Array<ArrayBuffer>} bytes
 */
export function getRandomValues(bytes) {
  if (typeof crypto !== 'undefined' && crypto.getRandomValues) crypto.getRandomValues(bytes)
  else bytes.set(bytes.map((_, at) => (Math.random() * 256) ^ (Date.now() / 256 ** at)))
}

/** 32 hexadecimal digits, with at least 122 random bits. @param {Pick<import('./platform.js').Platform, 'getRandomValues'>} [source] */
export function randomId(source = { getRandomValues }) {
  // This is faster, since Node.js draws the bytes of many UUIDs at once.
  if (source.getRandomValues === getRandomValues && typeof crypto !== 'undefined' && crypto.randomUUID)
    return crypto.randomUUID().replace(/-/g, '')
  const bytes = new Uint8Array(16)
  source.getRandomValues(bytes)
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
