// Drawn pictures for tests and screenshots.

/**
 * Uploads a picture of mountains.
 * @param {import('playwright-core').Page} page draws it @param {import('../src/roost.js').Roost} client @param {number} variant
 */
export async function scenery(page, client, variant) {
  const size = { width: 720, height: 360 }
  const url = await page.evaluate(
    ({ width, height, variant }) => {
      const canvas = Object.assign(document.createElement('canvas'), { width, height })
      const pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'))
      const hue = 215 + variant * 35
      const sky = pen.createLinearGradient(0, 0, 0, 220)
      sky.addColorStop(0, `hsl(${hue} 70% 72%)`)
      sky.addColorStop(1, '#ffd9a8')
      pen.fillStyle = sky
      pen.fillRect(0, 0, width, height)
      pen.fillStyle = '#fff6df'
      pen.arc(500, 125, 42, 0, 7)
      pen.fill()
      for (let ridge = 0; ridge < 4; ridge++) {
        pen.beginPath()
        pen.moveTo(0, height)
        for (let x = 0; x <= width; x += 24)
          pen.lineTo(
            x,
            170 + ridge * 48 + 32 * Math.sin(x / 85 + ridge * 2 + variant) + 11 * Math.sin(x / 19 + ridge),
          )
        pen.lineTo(width, height)
        pen.fillStyle = `hsl(${hue} 34% ${64 - ridge * 14}%)`
        pen.fill()
      }
      return canvas.toDataURL('image/jpeg')
    },
    { ...size, variant },
  )
  return client.files.upload(Buffer.from(url.split(',')[1], 'base64'), {
    ...size,
    name: `ridge-${variant}.jpg`,
    content_type: 'image/jpeg',
  })
}
