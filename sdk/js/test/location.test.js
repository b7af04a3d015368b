// Tests that a photo's location metadata is removed, and nothing else.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutLocation } from '../src/elements/location.js'

const hex = (/** @type {string} */ text) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const LOCATION = Buffer.from('48 degrees 51 minutes N.')
const PIXELS = hex('ffda 0002 0102 ffd9')
/** An orientation, and a GPS directory whose latitude follows, in both byte orders. */
const TIFFS = [
  '4d4d002a00000008 0002 011200030000000100060000 882500040000000100000026 00000000 0001 000200050000000300000038 00000000',
  '49492a0008000000 0200 120103000100000006000000 258804000100000026000000 00000000 0100 020005000300000038000000 00000000',
].map(hex)

/** @param {Buffer[]} parts of one APP1 segment */
async function assertStripped(...parts) {
  const content = Buffer.concat(parts)
  const photo = new File([hex('ffd8 ffe1 00'), Buffer.of(content.length + 2), content, PIXELS], 'a.jpg', {
    type: 'image/jpeg',
  })
  const clean = await withoutLocation(photo)
  assert.deepEqual([clean.name, clean.type, clean.size], [photo.name, photo.type, photo.size])
  const bytes = Buffer.from(await clean.arrayBuffer())
  assert.ok(bytes.includes(PIXELS) && !bytes.includes(LOCATION))
  return bytes
}

test('Exif keeps its orientation, and loses its location', async () => {
  for (const tiff of TIFFS)
    assert.ok((await assertStripped(Buffer.from('Exif\0\0'), tiff, LOCATION)).includes(tiff.subarray(0, 38)))
})

test('XMP and malformed Exif lose it too, and other files stay as they are', async () => {
  await assertStripped(Buffer.from('http://ns.adobe.com/xap/1.0/\0 exif:GPSLatitude='), LOCATION)
  await assertStripped(Buffer.from('Exif\0\0'), LOCATION)
  for (const file of [new File([], 'empty'), new File([LOCATION], 'a.txt')])
    assert.equal(await withoutLocation(file), file)
})
