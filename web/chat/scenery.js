// Draws a picture of mountains, for the sample conversation and for tests.

/**
 * This function is self-contained, so that a test can evaluate it in any page.
 * @param {number} variant @returns {string} a JPEG in base64
 */
export function drawScenery(variant) {
  const [width, height] = [720, 360]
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
  return canvas.toDataURL('image/jpeg').split(',')[1]
}
