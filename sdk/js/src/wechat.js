// The SDK for WeChat mini programs. `npm run miniprogram` compiles it into miniprogram/, which WeChat's tools use.

/// <reference path="../wx.d.ts" />

import { finishLogouts as finish } from './logouts.js'
import { mobile } from './mobile.js'
import { getRandomValues } from './random.js'
import { receive as receiveItems } from './receive.js'
import { Roost as Base } from './roost.js'
import { callWx, content, examine, folderOf, WeChatFiles } from './wechat-files.js'
import { AbortController, request, Socket } from './wechat-network.js'

export * from './index.js'
export { AbortController }

/** @typedef {import('./mobile.js').MobileOptions} Options */

/** Random bytes that are fetched at a time. */
const RANDOM_BYTES = 16_384

/**
 * One storage adapter for each `wx` object, since stores detect a duplicate by the identity of their storage.
 * @type {WeakMap<object, import('./key-value-pages.js').KeyValueStorage>}
 */
const storages = new WeakMap()

/** @param {WechatMiniprogram.Wx} api */
function storageOf(api) {
  const storage = storages.get(api) ?? {
    getItem: (key) =>
      callWx((callbacks) => api.getStorage({ key, ...callbacks })).then(
        ({ data }) => data,
        (error) => (/not found/i.test(error.message) ? null : Promise.reject(error)),
      ),
    setItem: (key, data) => callWx((callbacks) => api.setStorage({ key, data, ...callbacks })),
    removeItem: (key) => callWx((callbacks) => api.removeStorage({ key, ...callbacks })),
    getAllKeys: () => callWx((callbacks) => api.getStorageInfo(callbacks)).then(({ keys }) => keys),
  }
  storages.set(api, storage)
  return storage
}

/**
 * A prefetched pool of random bytes, since WeChat's API is asynchronous. While it is empty, the SDK's generator is
 * used.
 */
function randomSource() {
  let pool = new Uint8Array(0)
  let isFetching = false
  const fetch = () => {
    isFetching = true
    return callWx((callbacks) => wx.getRandomValues({ length: RANDOM_BYTES, ...callbacks })).then(
      ({ randomValues }) => {
        pool = new Uint8Array(randomValues)
        isFetching = false
      },
      () => {},
    )
  }
  return {
    ready: fetch(),
    /** @param {Uint8Array<ArrayBuffer>} bytes */
    getRandomValues(bytes) {
      if (pool.length < bytes.length) getRandomValues(bytes)
      else bytes.set(pool.subarray(0, bytes.length))
      pool = pool.subarray(bytes.length)
      if (pool.length < RANDOM_BYTES / 2 && !isFetching) fetch()
    },
  }
}

/** A monotonic clock: it ignores backward changes of the system time. */
function clock() {
  let [elapsed, last] = [0, Date.now()]
  return () => {
    const now = Date.now()
    elapsed += Math.max(0, now - last)
    last = now
    return elapsed
  }
}

/** @param {(isInBackground: boolean) => void} listener */
function watch(listener) {
  let isHidden = false
  const setHidden = (/** @type {boolean} */ hidden) => () => {
    isHidden = hidden
    listener(hidden)
  }
  const [show, hide] = [setHidden(false), setHidden(true)]
  /** @type {any} the typings give `on` and `off` different listeners */
  const onNetworkChange = (/** @type {{ isConnected: boolean }} */ { isConnected }) =>
    isConnected && listener(isHidden)
  wx.onAppShow(show)
  wx.onAppHide(hide)
  wx.onNetworkStatusChange(onNetworkChange)
  return () => {
    wx.offAppShow(show)
    wx.offAppHide(hide)
    wx.offNetworkStatusChange(onNetworkChange)
  }
}

/** @param {Options} options @returns {import('./platform.js').Platform} */
function platform(options) {
  if (typeof wx === 'undefined')
    throw new TypeError('roost-im/wechat runs only in a mini program: there is no `wx`')
  return {
    ...mobile(options, storageOf(wx), randomSource(), folderOf),
    localUrl: ({ path }) => path,
    kind: 'mini_program',
    WebSocket: /** @type {any} */ (Socket),
    fetch: /** @type {any} */ (request),
    Files: WeChatFiles,
    abortController: () => new AbortController(),
    now: clock(),
    watch,
    content,
    examine,
  }
}

/** @template {Options} T @param {T} options */
const withPlatform = (options) => ({ ...options, platform: { ...platform(options), ...options.platform } })

export class Roost extends Base {
  /** @param {Options} options */
  constructor(options) {
    super(withPlatform(options))
    /** Uploads, downloads and signed URLs. @type {WeChatFiles} */
    this.files = /** @type {any} */ (this).files
  }
}

/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Omit<Options, 'token'>} options @returns {Promise<boolean>} whether none is left
 */
export const finishLogouts = (options) => finish(withPlatform(/** @type {Options} */ (options)))

/**
 * For a notification handler: stores the newest items, and neither loads the list nor sends. An open client does it
 * instead, if there is one.
 * @param {Options & { user: string, timeout_ms?: number }} options
 * @returns {Promise<import('./types.js').Message[]>} the new messages from others
 */
export const receive = (options) => receiveItems(withPlatform(options))
