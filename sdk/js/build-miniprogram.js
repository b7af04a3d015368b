// Compiles `roost-im/wechat` for WeChat's "build npm", which ignores `exports` and copies the folder that
// package.json names as `miniprogram`. The result is committed, so that every way to install the package has it.

import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const [, , outfile = 'miniprogram/wechat.js'] = process.argv

/**
 * Rewrites `#private` members as plain properties, prefixed with their file's name. Compiling them to ES2015 would add
 * a `WeakMap` for each, which is larger and slower.
 * @type {import('esbuild').Plugin}
 */
const plainMembers = {
  name: 'plain-members',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      const file = basename(path, '.js').replaceAll('-', '_')
      return {
        contents: readFileSync(path, 'utf8').replace(
          /(?<=\.|^ +(?:async |get )?)#(\w+)/gm,
          `private_${file}_$1`,
        ),
      }
    }),
}

/**
 * Leaves out the browser's way to measure pictures and recordings, which `wechat.js` replaces.
 * @type {import('esbuild').Plugin}
 */
const withoutBrowserMedia = {
  name: 'without-browser-media',
  setup: ({ onLoad }) => onLoad({ filter: /[/\\]media\.js$/ }, () => ({ contents: 'export let examine' })),
}

await build({
  plugins: [withoutBrowserMedia, plainMembers],
  mangleProps: /^private_/,
  absWorkingDir: fileURLToPath(new URL('.', import.meta.url)),
  entryPoints: ['src/wechat.js'],
  outfile,
  banner: { js: '// Generated from src/wechat.js by `npm run miniprogram`.' },
  bundle: true,
  minify: true,
  lineLimit: 4000,
  // This leaves out the browser's store and its page events.
  define: Object.fromEntries(
    ['indexedDB', 'document', 'navigator', 'addEventListener', 'removeEventListener'].map((name) => [
      `globalThis.${name}`,
      'undefined',
    ]),
  ),
  format: 'cjs',
  // WeChat adds missing built-in functions to old phones, but no syntax.
  target: 'es2015',
})
