// Simulates React Native's globals and modules with the limitations of version 0.86: a `Blob` without access to its
// bytes, and a `WebSocket` without `bufferedAmount`. `fetch` and `AbortController` are the real packages; see
// runtime.js.

/** @param {import('./native.js').Native} native */
export function reactNativeOn(native) {
  /** @type {WeakMap<Blob, Buffer>} */
  const contents = new WeakMap()
  const contentOf = (/** @type {Blob} */ blob) => /** @type {Buffer} */ (contents.get(blob))
  /** @param {Buffer} content @param {string} type */
  const blobOf = (content, type) => {
    const blob = new Blob([], { type })
    contents.set(blob, content)
    return blob
  }

  class Blob {
    /** @param {(Blob | string)[]} parts @param {{ type?: string }} [options] */
    constructor(parts = [], { type = '' } = {}) {
      if (parts.some((part) => typeof part !== 'string' && !(part instanceof Blob)))
        throw new Error("Creating blobs from 'ArrayBuffer' and 'ArrayBufferView' are not supported")
      contents.set(
        this,
        Buffer.concat(parts.map((part) => (part instanceof Blob ? contentOf(part) : Buffer.from(part)))),
      )
      this.type = type
    }

    get size() {
      return contentOf(this).length
    }

    /** @param {number} start @param {number} end */
    slice(start, end) {
      return blobOf(contentOf(this).subarray(start, end), '')
    }
  }

  class FileReader {
    onload = () => {}
    onerror = () => {}
    /** @type {ArrayBuffer | string | undefined} */
    result

    /** @param {Blob} blob */
    readAsArrayBuffer(blob) {
      this.#read(() => new Uint8Array(contentOf(blob)).buffer)
    }

    /** @param {Blob} blob */
    readAsText(blob) {
      this.#read(() => String(contentOf(blob)))
    }

    /** @param {() => ArrayBuffer | string} read */
    #read(read) {
      native.run(
        () => (this.result = read()),
        () => this.onload(),
        () => this.onerror(),
      )
    }
  }

  class XMLHttpRequest {
    onload = () => {}
    onerror = () => {}
    onabort = () => {}
    status = 0
    responseType = ''
    /** @type {Blob | undefined} */
    response
    /** @type {import('./native.js').Sent} */
    #sent = { url: '', method: '', headers: {} }
    #headers = ''
    #aborter = new AbortController()

    /** @param {string} method @param {string} url */
    open(method, url) {
      this.#sent = { url, method, headers: {} }
    }

    /** @param {string} name @param {string} value */
    setRequestHeader(name, value) {
      this.#sent.headers[name.toLowerCase()] = value
    }

    getAllResponseHeaders() {
      return this.#headers
    }

    /** @param {string | ArrayBuffer | null} [data] */
    send(data) {
      const sent = this.#sent
      const work = async () => {
        if (this.responseType !== 'blob') throw new Error('only blobs are simulated')
        if (!/^https?:/.test(sent.url))
          return { status: 200, headers: {}, body: native.file(decodeURI(sent.url)) }
        if (data && !sent.headers['content-type'])
          throw new Error('Payload is set but no content-type header specified')
        if (data) sent.body = typeof data === 'string' ? Buffer.from(data) : Buffer.from(new Uint8Array(data))
        return native.http(sent, this.#aborter.signal)
      }
      const loaded = (/** @type {import('./native.js').Received} */ { status, headers, body }) => {
        this.status = status
        this.#headers = Object.entries(headers).reduce(
          (all, [name, value]) => `${all}${name}: ${value}\r\n`,
          '',
        )
        this.response = blobOf(body, '')
        this.onload()
      }
      native.run(work, loaded, () => (this.#aborter.signal.aborted ? this.onabort() : this.onerror()))
    }

    abort() {
      this.#aborter.abort()
    }
  }

  class WebSocket {
    readyState = 0
    /** @type {Record<string, any>} */
    #events = this
    #socket

    /** @param {string} url @param {string} protocol */
    constructor(url, protocol) {
      const close = (reason = '') => {
        this.readyState = 3
        this.#events.onclose?.({ reason })
      }
      this.#socket = native.connect(url, protocol, {
        open: () => {
          this.readyState = 1
          this.#events.onopen?.({})
        },
        message: (data) => this.#events.onmessage?.({ data }),
        close,
        fail: close,
      })
    }

    /** @param {string} text */
    send(text) {
      if (this.readyState === 0) throw new Error('INVALID_STATE_ERR')
      this.#socket.send(text)
    }

    close() {
      if (this.readyState > 1) return
      this.readyState = 2
      this.#socket.close()
    }
  }

  /** @template T @param {() => T} work @returns {Promise<T>} */
  const later = (work) => new Promise((resolve, reject) => native.run(work, resolve, reject))
  const { disk, listeners } = native
  /** @type {import('../../src/react-native.js').NativeOptions} */
  const modules = {
    storage: {
      getItem: (key) => later(() => disk.getItem(key)),
      setItem: (key, value) => later(() => disk.setItem(key, value)),
      removeItem: (key) => later(() => disk.removeItem(key)),
      getAllKeys: () => later(() => disk.getAllKeys()),
    },
    AppState: {
      get currentState() {
        return native.isInBackground ? 'background' : 'active'
      },
      addEventListener(_, listener) {
        const active = () => listener('active')
        const background = () => {
          listener('inactive')
          listener('background')
        }
        listeners.foreground.add(active)
        listeners.background.add(background)
        return {
          remove: () => listeners.foreground.delete(active) && listeners.background.delete(background),
        }
      },
    },
    NetInfo: {
      addEventListener(listener) {
        listeners.network.add(listener)
        return () => listeners.network.delete(listener)
      },
    },
  }
  const globals = {
    Blob,
    FileReader,
    XMLHttpRequest,
    WebSocket,
    performance: { now: () => performance.now() },
  }
  return { globals, modules }
}
