// Drawn pictures for tests and screenshots.

import { drawScenery } from '../../../web/demo/scenery.js'

/**
 * Uploads a picture of mountains.
 * @param {import('playwright-core').Page} page draws it @param {import('../src/roost.js').Roost} client @param {number} variant
 */
export async function scenery(page, client, variant) {
  const size = { width: 720, height: 360 }
  return client.files.upload(Buffer.from(await page.evaluate(drawScenery, variant), 'base64'), {
    ...size,
    name: `ridge-${variant}.jpg`,
    content_type: 'image/jpeg',
  })
}
