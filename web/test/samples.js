// Generates media files for the web tests.

/** @typedef {{ name: string, mimeType: string, buffer: Buffer }} Sample */

/** @param {string} name @param {string} mimeType @param {string | Uint8Array} content @returns {Sample} */
export const sample = (name, mimeType, content) => ({ name, mimeType, buffer: Buffer.from(content) })

/** An Exif segment with only an orientation: 90 degrees clockwise. */
const EXIF_ROTATION = Buffer.from(
  'ffe100224578696600004d4d002a00000008000101120003000000010006000000000000',
  'hex',
)

/** A JPEG that is stored as 1200 by 800 pixels, and shown as 800 by 1200. @param {import('playwright-core').Page} page */
export async function photo(page) {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 1200, height: 800 })
    const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'))
    for (const [index, colour] of ['skyblue', 'seagreen'].entries()) {
      context.fillStyle = colour
      context.fillRect(600 * index, 0, 600, 800)
    }
    return canvas.toDataURL('image/jpeg')
  })
  const plain = Buffer.from(url.split(',')[1], 'base64')
  return sample(
    'photo.jpg',
    'image/jpeg',
    Buffer.concat([plain.subarray(0, 2), EXIF_ROTATION, plain.subarray(2)]),
  )
}

/** Silence as a WAV file of 96,000 bytes a second. @param {number} seconds */
export function silence(seconds) {
  const wave = Buffer.alloc(44 + 96_000 * seconds)
  wave.write('RIFF....WAVEfmt ')
  wave.writeUInt32LE(wave.length - 8, 4)
  // 16 bytes of format: PCM, one channel, 48 kHz, 16 bits.
  wave.write('100000000100010080bb00000077010002001000', 16, 'hex')
  wave.write('data', 36)
  wave.writeUInt32LE(wave.length - 44, 40)
  return sample('silence.wav', 'audio/wav', wave)
}

/** A short WebM video of 160 by 90 pixels. @param {import('playwright-core').Page} page */
export async function clip(page) {
  const bytes = await page.evaluate(async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 160, height: 90 })
    const context = canvas.getContext('2d')
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm;codecs=vp8' })
    /** @type {Blob[]} */
    const chunks = []
    recorder.ondataavailable = ({ data }) => data.size && chunks.push(data)
    recorder.start(50)
    for (let frame = 0; chunks.length < 5; frame++) {
      context?.fillRect(frame, 0, 1, 90)
      await new Promise((resolve) => setTimeout(resolve, 30))
    }
    await new Promise((resolve) => {
      recorder.onstop = resolve
      recorder.stop()
    })
    return [...new Uint8Array(await new Blob(chunks).arrayBuffer())]
  })
  return sample('clip.webm', 'video/webm', Uint8Array.from(bytes))
}
