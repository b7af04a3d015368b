// Extracts dimensions, duration and a thumbnail from media files in a browser. Nodes decode no media, so the uploader
// must.

/** @typedef {{ width?: number, height?: number, duration_ms?: number, thumbnail?: import('./types.js').FileData }} Findings */

/** The longer side of a thumbnail, in pixels. */
const THUMBNAIL = 320
/** How long a recording's header may take to load, in milliseconds. */
const HEADER_MS = 3_000

/**
 * Returns a file's media metadata, or `{}` if the browser cannot decode the file.
 * @param {Blob} blob
 * @param {string} type its media type
 * @param {boolean} wantsThumbnail
 * @returns {Promise<Findings>}
 */
export async function examine(blob, type, wantsThumbnail) {
  try {
    if (/^image\//i.test(type)) return await picture(blob, wantsThumbnail)
    if (/^(audio|video)\//i.test(type)) return await recording(blob)
  } catch {
    // A file that cannot be decoded is uploaded without media metadata.
  }
  return {}
}

/** @param {Blob} blob @param {boolean} wantsThumbnail @returns {Promise<Findings>} */
async function picture(blob, wantsThumbnail) {
  // This applies the orientation that the picture's metadata asks for.
  const bitmap = await createImageBitmap(blob)
  const { width, height } = bitmap
  const thumbnail = wantsThumbnail ? await shrink(bitmap).catch(() => undefined) : undefined
  bitmap.close()
  return { width, height, thumbnail }
}

/** @param {ImageBitmap} bitmap */
async function shrink(bitmap) {
  const scale = Math.min(1, THUMBNAIL / Math.max(bitmap.width, bitmap.height))
  const [width, height] = [bitmap.width, bitmap.height].map((side) => Math.max(1, Math.round(side * scale)))
  const canvas = new OffscreenCanvas(width, height)
  const context = /** @type {OffscreenCanvasRenderingContext2D} */ (canvas.getContext('2d'))
  context.imageSmoothingQuality = 'high'
  context.drawImage(bitmap, 0, 0, width, height)
  // A browser that cannot write WebP writes PNG. Both keep transparency.
  return canvas.convertToBlob({ type: 'image/webp', quality: 0.8 })
}

/** @param {Blob} blob @returns {Promise<Findings>} */
async function recording(blob) {
  const player = document.createElement('video')
  const url = URL.createObjectURL(blob)
  await new Promise((resolve) => {
    player.onloadedmetadata = player.onerror = resolve
    setTimeout(resolve, HEADER_MS)
    player.preload = 'metadata'
    player.src = url
  })
  const { videoWidth: width, videoHeight: height, duration } = player
  player.removeAttribute('src')
  player.load()
  URL.revokeObjectURL(url)
  const duration_ms = duration * 1_000
  // A recording that was written as a stream has no duration in its header.
  return { ...(width && { width, height }), ...(duration_ms < 2 ** 32 - 1 && { duration_ms }) }
}
