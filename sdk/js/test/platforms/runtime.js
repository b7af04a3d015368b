// A simulated phone app: runs the SDK in a VM context with only the language's built-ins and that platform's APIs.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { createContext, Script } from 'node:vm'
import { buildSync } from 'esbuild'
import { Disk, Native } from './native.js'
import { reactNativeOn } from './react-native.js'
import { wxOn } from './wx.js'

/** @typedef {'wechat' | 'react-native'} Name */

/** @type {Name[]} */
export const PLATFORMS = ['wechat', 'react-native']

const SDK = fileURLToPath(new URL('../..', import.meta.url))

/** Removes what older phones' engines lack. */
const REMOVE_NEW_BUILTINS = new Script(`
  for (const name of ['BigInt', 'Intl', 'Proxy', 'WeakRef', 'WebAssembly']) delete this[name]
  for (const name of ['at', 'findLast', 'findLastIndex', 'toReversed', 'toSorted', 'toSpliced', 'with']) delete Array.prototype[name]
  for (const name of ['at', 'isWellFormed', 'replaceAll', 'toWellFormed']) delete String.prototype[name]
  delete Object.hasOwn, delete Promise.allSettled, delete Promise.any
  if (this.wx) delete this.globalThis`)

/** React Native's setup, and its entry point. */
const NATIVE = `
  import 'whatwg-fetch'
  import { AbortController } from './node_modules/abort-controller/dist/abort-controller.mjs'
  globalThis.AbortController = AbortController
  export * from 'roost-im/react-native'`

/** @type {Record<Name, () => string>} */
const SOURCES = {
  wechat: () => readFileSync(`${SDK}miniprogram/wechat.js`, 'utf8'),
  'react-native': () =>
    buildSync({ stdin: { contents: NATIVE, resolveDir: SDK }, bundle: true, format: 'cjs', write: false })
      .outputFiles[0].text,
}
/** @type {Map<Name, Script>} */
const scripts = new Map()

export class Runtime extends Native {
  /** @param {Name} name @param {Disk} [disk] @param {typeof WebSocket} [Socket] */
  constructor(name, disk = new Disk(), Socket = WebSocket) {
    super(disk, Socket)
    const { globals, modules } =
      name === 'wechat' ? { globals: { wx: wxOn(this) }, modules: {} } : reactNativeOn(this)
    /** What an application imports from React Native and other packages. */
    this.modules = modules
    this.context = createContext({ ...this.timers(), ...globals }, { codeGeneration: { strings: false } })
    REMOVE_NEW_BUILTINS.runInContext(this.context)
    const script = scripts.get(name) ?? new Script(`(module) => {${SOURCES[name]()}\n}`, { filename: name })
    scripts.set(name, script)
    const module = { exports: {} }
    script.runInContext(this.context)(module)
    this.sdk = /** @type {typeof import('../../src/wechat.js')} */ (module.exports)
  }

  /** @param {Partial<import('../../src/wechat.js').Options>} options */
  roost(options) {
    return new this.sdk.Roost(/** @type {any} */ ({ ...this.modules, ...options }))
  }
}

/**
 * Runs a `Phone`'s application on a platform. It is killed instead of closed, between two writes if there are any.
 * With odd seeds, its storage is so small that it evicts, and it is sometimes full.
 * @param {Name} name @param {number} seed
 * @returns {import('../phone.js').Host}
 */
export function host(name, seed) {
  const disk = new Disk()
  const { capacity } = disk
  /** @type {Runtime} */
  let runtime
  let restarts = 0
  let isFull = false
  return {
    start({ WebSocket, store: _, ...options }) {
      runtime = new Runtime(name, disk, /** @type {any} */ (WebSocket))
      return runtime.roost({ ...options, storageLimit: seed % 2 ? 8_000 : undefined })
    },
    async stop() {
      const last = disk.writes + 1 + ((seed + restarts++) % 7)
      await new Promise((resolve) => {
        disk.onwrite = () => disk.writes === last && resolve(runtime.kill())
        setTimeout(resolve, 50)
      })
      disk.onwrite = () => {}
      runtime.kill()
    },
    fail(fails) {
      isFull = fails !== ''
      disk.capacity = fails === 'all' ? 0 : isFull ? disk.bytes : capacity
    },
    network(network) {
      if (!isFull) disk.capacity = seed % 2 && network === 'down' ? disk.bytes : capacity
      if (network === 'stalled') runtime.emit('background')
      else runtime.emit(runtime.isInBackground ? 'foreground' : 'network')
    },
  }
}
