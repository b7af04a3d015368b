// A file's name and size, as they are shown.

/** Control characters, line separators and bidi controls. With these, `a\u202egpj.exe` would read as `aexe.jpg`. */
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu

/** Replaces each invisible character in a name with U+FFFD, which preserves the length. @param {string} name */
export const exposed = (name) => name.replace(INVISIBLE, '\ufffd')

/** @param {{ name: string }} file */
export const visibleName = ({ name }) => exposed(name).trim()

/** @param {number | undefined} n bytes */
export function size(n) {
  if (n === undefined) return '–'
  const step = Math.min(4, Math.max(0, Math.floor(Math.log2(Math.max(n, 1)) / 10)))
  const value = n / 1024 ** step
  const digits = step > 1 && value < 100 ? 1 : 0
  return `${value.toLocaleString('en', { maximumFractionDigits: digits })} ${['B', 'KB', 'MB', 'GB', 'TB'][step]}`
}
