// An SVG line chart of a time series, stretched to the available width.

const SVG = 'http://www.w3.org/2000/svg'

/** @param {string} name @param {Record<string, string | number>} attributes */
function svgElement(name, attributes) {
  const node = document.createElementNS(SVG, name)
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, String(value))
  return node
}

const WIDTH = 600
const HEIGHT = 100

/** The minimum number of points on the x axis. A shorter series is right-aligned. */
export const MIN_POINTS = 30

/**
 * @returns {{ node: SVGElement, draw: (values: number[], label: string) => void }} the newest value is on the right
 */
export function chart() {
  const node = /** @type {SVGElement} */ (
    svgElement('svg', {
      viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
      preserveAspectRatio: 'none',
      class: 'chart',
      role: 'img',
    })
  )
  const area = svgElement('path', { class: 'area' })
  const line = svgElement('path', { class: 'line', 'vector-effect': 'non-scaling-stroke' })
  const grid = svgElement('path', {
    class: 'grid',
    d: 'M0,1H600M0,34H600M0,67H600',
    'vector-effect': 'non-scaling-stroke',
  })
  node.append(grid, area, line)
  return {
    node,
    draw(values, label) {
      const slots = Math.max(MIN_POINTS, values.length)
      // Scale to at least ten a second, or single messages would look like spikes.
      const max = Math.max(10, ...values) * 1.1
      const points = values.map((value, index) => {
        const x = WIDTH - ((values.length - 1 - index) * WIDTH) / (slots - 1)
        return `${x.toFixed(1)},${(HEIGHT - (value / max) * HEIGHT).toFixed(1)}`
      })
      const start = points[0]?.split(',')[0] ?? WIDTH
      line.setAttribute('d', points.length > 1 ? `M${points.join('L')}` : '')
      area.setAttribute(
        'd',
        points.length > 1 ? `M${start},${HEIGHT}L${points.join('L')}L${WIDTH},${HEIGHT}Z` : '',
      )
      node.setAttribute('aria-label', label)
    },
  }
}
