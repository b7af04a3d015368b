// A controllable source of text for streamed messages, which a test feeds piece by piece.

import { Readable } from 'node:stream'

export class Source {
  #pieces = new Readable({ objectMode: true, read() {} })
  /** Whether the consumer has closed the iterator. */
  isStopped = false

  /** @param {import('../src/stream.js').Piece[]} pieces */
  push(...pieces) {
    for (const piece of pieces) this.#pieces.push(piece)
  }

  end() {
    this.#pieces.push(null)
  }

  /** @returns {AsyncIterator<string>} */
  [Symbol.asyncIterator]() {
    const pieces = this.#pieces[Symbol.asyncIterator]()
    return {
      next: () => pieces.next(),
      return: async () => {
        this.isStopped = true
        return { done: true, value: undefined }
      },
    }
  }
}
