// Records a voice message with the browser's microphone.

/** AAC plays everywhere, but not every browser can write it. */
const TYPES = ['audio/mp4;codecs=mp4a.40.2', 'audio/webm;codecs=opus', 'audio/ogg;codecs=opus']
/** A recording stops automatically at this length. */
const MAX_DURATION_MS = 15 * 60_000

/** Browsers offer a microphone only to pages on HTTPS or localhost. */
export const canRecord = () => Boolean(navigator.mediaDevices && globalThis.MediaRecorder)

/**
 * Fills in the duration of a WebM recording. Firefox leaves the header's `Duration` element, an 8-byte float, at zero.
 * @param {Blob} data @param {number} ms
 */
async function withDuration(data, ms) {
  const head = await data.slice(0, 256).arrayBuffer()
  const at = String.fromCharCode(...new Uint8Array(head)).indexOf(`\x44\x89\x88${'\0'.repeat(8)}`)
  if (at < 0 || !data.type.includes('webm')) return data
  new DataView(head).setFloat64(at + 3, ms)
  return new Blob([head, data.slice(head.byteLength)])
}

export class Recording {
  /** @type {MediaRecorder | undefined} */
  #recorder
  #began = 0
  #shouldKeep = true

  /** @param {string} name the file name, without an extension @param {() => void} tick called while it runs */
  constructor(name, tick) {
    /** Resolves when the recording ends, with `undefined` if it was discarded or is empty. */
    this.result = this.#record(name, tick)
  }

  get elapsed() {
    return this.#began && performance.now() - this.#began
  }

  stop() {
    // The browser may still be asking for permission.
    if (!this.#recorder) this.#shouldKeep = false
    else if (this.#recorder.state !== 'inactive') this.#recorder.stop()
  }

  discard() {
    this.#shouldKeep = false
    this.stop()
  }

  /** @param {string} name @param {() => void} tick */
  async #record(name, tick) {
    const stream = await navigator.mediaDevices.getUserMedia({ audio: true })
    const timer = setInterval(() => (this.elapsed < MAX_DURATION_MS ? tick() : this.stop()), 250)
    try {
      if (!this.#shouldKeep) return undefined
      const mimeType = TYPES.find((type) => MediaRecorder.isTypeSupported(type))
      const recorder = new MediaRecorder(stream, { mimeType })
      this.#recorder = recorder
      this.#began = performance.now()
      recorder.start()
      /** @type {BlobEvent} */
      const { data } = await new Promise((resolve) => (recorder.ondataavailable = resolve))
      if (!this.#shouldKeep || !data.size) return undefined
      const [type] = data.type.split(';')
      const extension = type === 'audio/mp4' ? 'm4a' : type.split('/')[1]
      const duration_ms = Math.round(this.elapsed)
      return {
        file: new File([await withDuration(data, duration_ms)], `${name}.${extension}`, { type }),
        duration_ms,
      }
    } finally {
      clearInterval(timer)
      for (const track of stream.getTracks()) track.stop()
    }
  }
}
