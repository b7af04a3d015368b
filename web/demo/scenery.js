// Draws a picture of mountains, for the sample conversation and for tests.

/**
 * This function is self-contained, so that a test can evaluate it in any page.
 * @param {number} variant @returns {string} a JPEG in base64
 */
export function drawScenery(variant) {
  const [width, height] = [720, 360]
  const canvas = Object.assign(document.createElement('canvas'), { width, height })
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'))
  const hue = 215 + variant * 35
  const sky = context.createLinearGradient(0, 0, 0, 220)
  sky.addColorStop(0, `hsl(${hue} 70% 72%)`)
  sky.addColorStop(1, '#ffd9a8')
  context.fillStyle = sky
  context.fillRect(0, 0, width, height)
  context.fillStyle = '#fff6df'
  context.arc(500, 125, 42, 0, 7)
  context.fill()
  for (let ridge = 0; ridge < 4; ridge++) {
    context.beginPath()
    context.moveTo(0, height)
    for (let x = 0; x <= width; x += 24)
      context.lineTo(
        x,
        170 + ridge * 48 + 32 * Math.sin(x / 85 + ridge * 2 + variant) + 11 * Math.sin(x / 19 + ridge),
      )
    context.lineTo(width, height)
    context.fillStyle = `hsl(${hue} 34% ${64 - ridge * 14}%)`
    context.fill()
  }
  return canvas.toDataURL('image/jpeg').split(',')[1]
}
