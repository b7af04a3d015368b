// Whether the browser can run the elements. In one that cannot, importing them must still succeed.

const NEVER = /[^\s\S]/

/** A regular expression with a lookbehind, which as a literal is a syntax error before Safari 16.4. @param {string} source @param {string} [flags] */
export function lookbehind(source, flags) {
  try {
    return new RegExp(source, flags)
  } catch {
    return NEVER
  }
}

export const isSupported = () =>
  lookbehind('(?<!a)') !== NEVER &&
  'adoptedStyleSheets' in ShadowRoot.prototype &&
  'replaceSync' in CSSStyleSheet.prototype &&
  CSS.supports('color', 'color-mix(in srgb, red, red)') &&
  CSS.supports('selector(:has(a))')

/** @type {import('./clients.js').Source} */
export const UNSUPPORTED = {
  problem: {
    code: 'bad_client',
    label: 'unsupported',
    detail: 'unsupported browser: it needs Chrome 111, Firefox 121 or Safari 16.4',
  },
}
