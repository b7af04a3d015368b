// A mini program's files: uploads read its temporary files in chunks, and downloads write to its file system.

/// <reference path="../wx.d.ts" />

import { RoostError } from './errors.js'
import { checksum } from './key-value-pages.js'
import { inMemory, pickedFileInfo } from './mobile.js'
import { MobileFiles } from './mobile-files.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./media.js').Findings} Findings
 * @typedef {import('./platform.js').Content & { path?: string, video?: Findings }} Content
 */

/** The longer side of a thumbnail, in pixels. */
const THUMBNAIL = 320
/** The maximum thumbnail size. A larger result of `compressImage` was not compressed: iOS compresses only JPEG. */
const THUMBNAIL_BYTES = 200_000

/**
 * Calls a callback-style `wx` function, and returns a promise.
 * @template T
 * @param {(callbacks: { success: (result: T) => void, fail: (error: { errMsg: string }) => void }) => unknown} call
 * @param {string} [code] of its failure
 * @returns {Promise<T>}
 */
export const callWx = (call, code = 'storage') =>
  new Promise((success, reject) => {
    call({ success, fail: ({ errMsg }) => reject(new RoostError(code, errMsg)) })
  })

/** @param {string} filePath @returns {Promise<number>} */
const sizeOf = (filePath) =>
  callWx((callbacks) => wx.getFileSystemManager().getFileInfo({ filePath, ...callbacks }), 'unreadable').then(
    ({ size }) => size,
  )

/** @param {any} data @returns {Promise<Content>} */
export async function content(data) {
  const bytes = inMemory(data)
  if (bytes) return bytes
  const { path, name, type } = pickedFileInfo(data)
  const size = await sizeOf(path)
  /** @param {number} position @param {number} length */
  const read = async (position, length) => {
    /** @type {WechatMiniprogram.ReadFileSuccessCallbackResult} */
    const result = await callWx(
      (callbacks) => wx.getFileSystemManager().readFile({ filePath: path, position, length, ...callbacks }),
      'unreadable',
    )
    const chunk = /** @type {ArrayBuffer} */ (result.data)
    if (chunk.byteLength !== length) throw new RoostError('unreadable', `${path} changed during its upload`)
    return chunk
  }
  // The video metadata from `wx.chooseMedia`.
  const { fileType, width, height, duration, thumbTempFilePath } = data
  const thumbnail = thumbTempFilePath ? { path: thumbTempFilePath } : undefined
  return {
    size,
    type,
    name,
    path,
    video:
      fileType === 'video'
        ? { width, height, duration_ms: duration && duration * 1_000, thumbnail }
        : undefined,
    slice: (start, end) => ({ arrayBuffer: () => read(start, Math.min(end, size) - start) }),
  }
}

/**
 * Returns a file's media metadata, or `{}` if WeChat cannot decode the file.
 * @param {Content} file @param {string} type @param {boolean} wantsThumbnail @returns {Promise<Findings>}
 */
export async function examine({ path, video }, type, wantsThumbnail) {
  if (video) return video
  if (!path || !/^image\//i.test(type)) return {}
  /** @type {WechatMiniprogram.GetImageInfoSuccessCallbackResult | undefined} */
  const info = await callWx((callbacks) => wx.getImageInfo({ src: path, ...callbacks })).catch(
    () => undefined,
  )
  if (!info) return {}
  // WeChat reports the dimensions before rotation.
  const [width, height] = /^(left|right)/.test(info.orientation)
    ? [info.height, info.width]
    : [info.width, info.height]
  const compressedWidth = Math.ceil(width * Math.min(1, THUMBNAIL / Math.max(width, height)))
  const shrink = async () => {
    /** @type {WechatMiniprogram.CompressImageSuccessCallbackResult} */
    const { tempFilePath } = await callWx((callbacks) =>
      wx.compressImage({ src: path, quality: 80, compressedWidth, ...callbacks }),
    )
    if ((await sizeOf(tempFilePath)) <= THUMBNAIL_BYTES) return { tempFilePath }
  }
  return { width, height, thumbnail: wantsThumbnail ? await shrink().catch(() => undefined) : undefined }
}

/** Keeps the outbox's files in the user data folder. @param {string} store its name @returns {import('./types.js').Folder} */
export function folderOf(store) {
  const [files, dirPath] = [wx.getFileSystemManager(), wx.env.USER_DATA_PATH]
  // A user's ID may be too long for a file name, or have any character.
  const prefix = `roost-${checksum(store)}${checksum([...store].reverse().join())}-`
  const pathOf = (/** @type {string} */ name) => `${dirPath}/${prefix}${name}`
  return {
    async write(name, /** @type {Content} */ { path: srcPath, slice, size }) {
      if (srcPath)
        return callWx((callbacks) => files.copyFile({ srcPath, destPath: pathOf(name), ...callbacks }))
      const data = await slice(0, size).arrayBuffer()
      return callWx((callbacks) => files.writeFile({ filePath: pathOf(name), data, ...callbacks }))
    },
    open: async (name) => ({ path: pathOf(name) }),
    async list() {
      /** @type {WechatMiniprogram.ReaddirSuccessCallbackResult} */
      const found = await callWx((callbacks) => files.readdir({ dirPath, ...callbacks }))
      return found.files.flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : []))
    },
    remove: (name) => callWx((callbacks) => files.unlink({ filePath: pathOf(name), ...callbacks })),
  }
}

export class WeChatFiles extends MobileFiles {
  /** Not available: mini programs have no `Blob`. @override @returns {Promise<never>} */
  async blob() {
    throw new TypeError('mini programs have no Blob: use `bytes`, `save` or `url`')
  }

  /**
   * Downloads a file into the file system. It appears there once it is complete.
   * @param {import('./types.js').FileRef} file
   * @param {string} path below `wx.env.USER_DATA_PATH`; a file that is there is replaced
   * @param {import('./types.js').DownloadOptions} [options]
   * @returns {Promise<string>} the path
   */
  async save(file, path, options) {
    if (typeof path !== 'string' || !path) throw new TypeError('pass the path to save the file at')
    const files = wx.getFileSystemManager()
    const filePath = `${path}.${randomId(this.http.platform)}`
    const write = (/** @type {ArrayBuffer} */ data, /** @type {number} */ offset) =>
      callWx((callbacks) => files[offset ? 'appendFile' : 'writeFile']({ filePath, data, ...callbacks }))
    const remove = (/** @type {string} */ filePath) =>
      callWx((callbacks) => files.unlink({ filePath, ...callbacks })).catch(() => {})
    try {
      await write(new ArrayBuffer(0), 0)
      await this.ranges(file, options, (response) => response.arrayBuffer(), write)
      await remove(path)
      await callWx((callbacks) => files.rename({ oldPath: filePath, newPath: path, ...callbacks }))
      return path
    } catch (error) {
      await remove(filePath)
      throw error
    }
  }
}
