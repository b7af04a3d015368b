// A mock of a mini program's `wx` API. It follows WeChat's typings, and rejects what they forbid.

/// <reference path="../../wx.d.ts" />

import { createHash, randomBytes } from 'node:crypto'

const METHODS = ['OPTIONS', 'GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'TRACE', 'CONNECT']
const USER_DATA_PATH = 'wxfile://usr'

/** What `getImageInfo` says of every picture. @type {Omit<WechatMiniprogram.GetImageInfoSuccessCallbackResult, 'errMsg' | 'path'>} */
const PICTURE = { width: 4_000, height: 3_000, orientation: 'right', type: 'jpeg' }

/** @param {Buffer} bytes */
const arrayBuffer = (bytes) => new Uint8Array(bytes).buffer
/** @param {unknown} data */
const bytesOf = (data) =>
  typeof data === 'string'
    ? Buffer.from(data)
    : Buffer.from(new Uint8Array(/** @type {ArrayBuffer} */ (data)))

/** @param {import('./native.js').Native} native */
export function wxOn(native) {
  const { disk, files, listeners } = native

  /**
   * @template {{ errMsg: string }} Result
   * @param {{ success?: (result: Result) => void, fail?: (error: any) => void, complete?: (result: any) => void }} options
   * @param {() => Omit<NoInfer<Result>, 'errMsg'> | Promise<Omit<NoInfer<Result>, 'errMsg'>>} work
   */
  const answer = ({ success, fail, complete }, work) => {
    const end = (
      /** @type {((result: any) => void) | undefined} */ callback,
      /** @type {object} */ result,
    ) => {
      callback?.(result)
      complete?.(result)
    }
    native.run(
      work,
      (result) => end(success, { ...result, errMsg: 'ok' }),
      ({ message }) => end(fail, { errMsg: `fail ${message}` }),
    )
  }
  /** For functions without a result. @param {Parameters<typeof answer<any>>[0]} options @param {() => unknown} work */
  const act = (options, work) =>
    answer(options, () => {
      work()
      return {}
    })
  /** @param {string} path @param {Buffer} content */
  const write = (path, content) => {
    if (!path.startsWith(`${USER_DATA_PATH}/`)) throw new Error('permission denied')
    files.set(path, content)
  }

  /** @type {Pick<WechatMiniprogram.FileSystemManager, 'getFileInfo' | 'readFile' | 'writeFile' | 'appendFile' | 'unlink' | 'rename' | 'copyFile' | 'readdir'>} */
  const fileSystem = {
    copyFile: (options) => act(options, () => write(options.destPath, native.file(options.srcPath))),
    readdir: (options) =>
      answer(options, () => ({
        files: [...files.keys()].flatMap((path) => path.split(`${options.dirPath}/`).slice(1)),
      })),
    getFileInfo: (options) =>
      answer(options, () => {
        const content = native.file(options.filePath)
        return { size: content.length, digest: createHash('md5').update(content).digest('hex') }
      }),
    readFile: (options) =>
      answer(options, () => {
        const content = native.file(options.filePath)
        const { position = 0, length = content.length } = options
        if (length < 1 || position + length > content.length) throw new Error('out of range')
        return { data: arrayBuffer(content.subarray(position, position + length)) }
      }),
    writeFile: (options) => act(options, () => write(options.filePath, bytesOf(options.data))),
    appendFile: (options) =>
      act(options, () =>
        write(options.filePath, Buffer.concat([native.file(options.filePath), bytesOf(options.data)])),
      ),
    unlink: (options) => act(options, () => native.file(options.filePath) && files.delete(options.filePath)),
    rename: (options) =>
      act(options, () => {
        write(options.newPath, native.file(options.oldPath))
        files.delete(options.oldPath)
      }),
  }

  return {
    env: { USER_DATA_PATH },
    getFileSystemManager: () => fileSystem,

    /** @param {WechatMiniprogram.LoginOption} options */
    login: (options) => answer(options, () => ({ code: 'a-login-code' })),
    /** @param {WechatMiniprogram.GetRandomValuesOption} options */
    getRandomValues: (options) =>
      answer(options, () => ({ randomValues: arrayBuffer(randomBytes(options.length)) })),

    /** @param {WechatMiniprogram.GetStorageOption} options */
    getStorage: (options) =>
      answer(options, () => {
        const data = disk.getItem(options.key)
        if (data === null) throw new Error('data not found')
        return { data }
      }),
    /** @param {WechatMiniprogram.SetStorageOption} options */
    setStorage: (options) => act(options, () => disk.setItem(options.key, options.data)),
    /** @param {WechatMiniprogram.RemoveStorageOption} options */
    removeStorage: (options) => act(options, () => disk.removeItem(options.key)),
    /** @param {WechatMiniprogram.GetStorageInfoOption} options */
    getStorageInfo: (options) =>
      answer(
        /** @type {{ success?: (result: WechatMiniprogram.GetStorageInfoSuccessCallbackOption & { errMsg: string }) => void }} */ (
          options
        ),
        () => ({
          keys: disk.getAllKeys(),
          currentSize: Math.ceil(disk.bytes / 1024),
          limitSize: disk.capacity / 1024,
        }),
      ),
    /** @param {string} key */
    getStorageSync: (key) => disk.getItem(key) ?? '',
    /** @param {string} key @param {string} value */
    setStorageSync: (key, value) => disk.setItem(key, value),

    /** @param {WechatMiniprogram.GetImageInfoOption} options */
    getImageInfo: (options) =>
      answer(options, () => native.file(options.src) && { ...PICTURE, path: options.src }),
    /** The fake output records the requested width. @param {WechatMiniprogram.CompressImageOption} options */
    compressImage: (options) =>
      answer(options, () => {
        const tempFilePath = `wxfile://tmp_small_${files.size}.jpg`
        files.set(tempFilePath, Buffer.from(`${options.compressedWidth} pixels wide`))
        return { tempFilePath }
      }),

    /** @param {WechatMiniprogram.RequestOption} options @returns {Pick<WechatMiniprogram.RequestTask, 'abort'>} */
    request(options) {
      const { url, method = 'GET', header, data = '', dataType = 'json', responseType } = options
      const aborter = new AbortController()
      answer(options, async () => {
        if (!METHODS.includes(method)) throw new Error('method is invalid')
        if (native.isInBackground) throw new Error('interrupted')
        const isObject = Object.prototype.toString.call(data) === '[object Object]'
        const headers = { 'content-type': 'application/json', ...header }
        const got = await native.http(
          { url, method, headers, body: bytesOf(isObject ? JSON.stringify(data) : data) },
          aborter.signal,
        )
        const text = () => (dataType === 'json' ? JSON.parse(String(got.body)) : String(got.body))
        return {
          .../** @type {WechatMiniprogram.RequestSuccessCallbackResult} */ ({}),
          statusCode: got.status,
          header: got.headers,
          data: responseType === 'arraybuffer' ? arrayBuffer(got.body) : text(),
        }
      })
      return { abort: () => aborter.abort() }
    },

    /** @param {WechatMiniprogram.ConnectSocketOption} options @returns {WechatMiniprogram.SocketTask} */
    connectSocket(options) {
      /** @type {Record<string, ((event: any) => void) | undefined>} */
      const on = {}
      const listen = (/** @type {string} */ name) => (/** @type {(event: any) => void} */ listener) => {
        on[name] = listener
      }
      const socket =
        native.sockets.size >= 5
          ? undefined
          : native.connect(
              options.url,
              options.protocols?.join() ?? '',
              {
                open: () => on.open?.({ header: {} }),
                message: (data) => on.message?.({ data }),
                close: () => on.close?.({ code: 1006, reason: '' }),
                // Without a close event.
                fail: (errMsg) => on.error?.({ errMsg }),
              },
              options.timeout,
            )
      if (!socket) options.fail?.({ errMsg: 'connectSocket:fail exceed max task count' })
      /** @param {{ fail?: (error: { errMsg: string }) => void }} options */
      const open = (options) => {
        if (socket?.isOpen()) return socket
        answer(options, () => Promise.reject(new Error('the socket is not open')))
      }
      return {
        onOpen: listen('open'),
        onMessage: listen('message'),
        onClose: listen('close'),
        onError: listen('error'),
        send: (options) => open(options)?.send(String(options.data)),
        close: (options) => open(options)?.close(),
      }
    },

    /** @type {WechatMiniprogram.Wx['onAppShow']} */
    onAppShow: (listener) => listeners.foreground.add(listener),
    /** @type {WechatMiniprogram.Wx['offAppShow']} */
    offAppShow: (listener) => listener && listeners.foreground.delete(listener),
    /** @type {WechatMiniprogram.Wx['onAppHide']} */
    onAppHide: (listener) => listeners.background.add(listener),
    /** @type {WechatMiniprogram.Wx['offAppHide']} */
    offAppHide: (listener) => listener && listeners.background.delete(listener),
    /** @type {WechatMiniprogram.Wx['onNetworkStatusChange']} */
    onNetworkStatusChange: (listener) => listeners.network.add(listener),
    /** @type {WechatMiniprogram.Wx['offNetworkStatusChange']} */
    offNetworkStatusChange: (listener) => listener && listeners.network.delete(listener),
  }
}
