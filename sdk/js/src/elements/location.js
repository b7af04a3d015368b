// Removes the location from a JPEG photo. Bytes are overwritten in place, so its pixels and orientation stay as they are.

const [START, APP1, START_OF_SCAN, COMMENT] = [0xffd8, 0xffe1, 0xffda, 0xfffe]
const EXIF = 0x45786966
const GPS_DIRECTORY = 0x8825
const ENTRY_BYTES = 12
/** The length of a value of each TIFF type. */
const TYPE_BYTES = [0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8]

/** Returns a copy without location metadata, or the file itself if it is not a JPEG. @param {File} file */
export async function withoutLocation(file) {
  const read = async (/** @type {number} */ at, /** @type {number} */ length) =>
    new DataView(await file.slice(at, at + length).arrayBuffer())
  if (file.size < 2 || (await read(0, 2)).getUint16(0) !== START) return file
  /** @type {BlobPart[]} */
  const parts = []
  let copied = 0
  for (let at = 2; at + 4 <= file.size;) {
    const head = await read(at, 4)
    const marker = head.getUint16(0)
    if (marker === START_OF_SCAN || marker < 0xff00) break
    // A marker may have fill bytes before it.
    const length = marker === 0xffff ? 1 : 2 + head.getUint16(2)
    if (marker === APP1) {
      parts.push(file.slice(copied, at), scrubSegment(await read(at, length)))
      copied = at + length
    }
    at += length
  }
  return new File([...parts, file.slice(copied)], file.name, file)
}

/** XMP with a location, and Exif that cannot be read, become an empty comment. @param {DataView<ArrayBuffer>} segment */
function scrubSegment(segment) {
  const blank = () => {
    segment.setUint16(0, COMMENT)
    new Uint8Array(segment.buffer).fill(0, 4)
  }
  try {
    if (segment.getUint32(4) === EXIF) clearGps(new DataView(segment.buffer, 10))
    else if (/GPS(Lat|Long)/i.test(new TextDecoder().decode(segment))) blank()
  } catch {
    blank()
  }
  return segment
}

/** Leaves the GPS directory without entries. @param {DataView} tiff */
function clearGps(tiff) {
  const isLittle = tiff.getUint8(0) === 0x49
  const short = (/** @type {number} */ at) => tiff.getUint16(at, isLittle)
  const long = (/** @type {number} */ at) => tiff.getUint32(at, isLittle)
  const entries = (/** @type {number} */ at) =>
    Array.from({ length: short(at) }, (_, n) => at + 2 + n * ENTRY_BYTES)
  const clear = (/** @type {number} */ at, /** @type {number} */ length) =>
    new Uint8Array(tiff.buffer, tiff.byteOffset + at, length).fill(0)
  for (const pointer of entries(long(4)).filter((at) => short(at) === GPS_DIRECTORY)) {
    const directory = long(pointer + 8)
    for (const at of entries(directory)) {
      const length = TYPE_BYTES[short(at + 2)] * long(at + 4)
      if (length > 4) clear(long(at + 8), length)
    }
    clear(directory, 2 + short(directory) * ENTRY_BYTES)
  }
}
