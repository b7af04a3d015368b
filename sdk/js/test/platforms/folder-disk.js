// A simulated phone's storage in real files, so that it survives the kill of a process.

import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Disk } from './native.js'

/** A file for each key. Only the methods that the simulated platforms use reach it. @extends {Map<string, Buffer>} */
class Folder extends Map {
  /** @param {string} path */
  constructor(path) {
    super()
    this.path = path
    mkdirSync(path, { recursive: true })
  }

  /** @param {string} key */
  #file(key) {
    return join(this.path, encodeURIComponent(key))
  }

  /** @override @param {string} key */
  get(key) {
    try {
      return readFileSync(this.#file(key))
    } catch {
      return undefined
    }
  }

  /** @override @param {string} key @param {Buffer} value */
  set(key, value) {
    const temporary = `${this.path}.${process.pid}`
    writeFileSync(temporary, value)
    renameSync(temporary, this.#file(key))
    return this
  }

  /** @override @param {string} key */
  delete(key) {
    rmSync(this.#file(key), { force: true })
    return true
  }

  /** @override */
  keys() {
    return readdirSync(this.path).map(decodeURIComponent).values()
  }
}

/** Disks in one parent folder are one phone, and share its pending logouts and the stores that are to be erased. */
export class FolderDisk extends Disk {
  #own
  #shared
  /** @type {Folder[]} */
  #leftBehind

  /** @param {string} path */
  constructor(path) {
    super()
    this.files = new Folder(join(path, 'files'))
    this.#own = new Folder(join(path, 'keys'))
    this.#shared = new Folder(join(dirname(path), 'roost-logouts'))
    this.#leftBehind = readdirSync(dirname(path))
      .map((name) => join(dirname(path), name, 'keys'))
      .filter((keys) => keys !== this.#own.path && existsSync(keys))
      .map((keys) => new Folder(keys))
      .filter((folder) => [...folder.keys()].some((key) => key.startsWith('roost-erase')))
  }

  /** @param {string} key */
  #folder(key) {
    if (key.startsWith('roost-logout')) return this.#shared
    return this.#leftBehind.find((folder) => folder.get(key)) ?? this.#own
  }

  /** @override @param {string} key */
  getItem(key) {
    return this.#folder(key).get(key)?.toString() ?? null
  }

  /** @override @param {string} key @param {string} value */
  setItem(key, value) {
    this.#folder(key).set(key, Buffer.from(value))
  }

  /** @override @param {string} key */
  removeItem(key) {
    this.#folder(key).delete(key)
  }

  /** @override */
  getAllKeys() {
    return [this.#own, this.#shared, ...this.#leftBehind].flatMap((folder) => [...folder.keys()])
  }
}
