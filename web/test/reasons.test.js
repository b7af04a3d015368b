// Every reason that a node can send has a text for people, in each language.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reasonText } from '../../sdk/js/src/elements/error-words.js'
import { translate } from '../../sdk/js/src/elements/words.js'
import { setUp, visit } from './support.js'

const { nodes, browser } = await setUp(1)

test('the elements or the pages word each reason, without names of fields', async () => {
  const page = await visit(browser, await nodes.link('console'))
  const description = await page.evaluate("fetch('/openapi.json').then((response) => response.json())")
  /** @type {string[]} */
  const reasons = Object(description).components.schemas.ErrorReason.enum
  assert.ok(reasons.length > 20)
  for (const [language, script] of Object.entries({ en: /^[A-Z].*\.$/, zh: /^\p{Script=Han}.*。$/u })) {
    await page.evaluate(`import('/web/shared/language.js').then((it) => it.setLanguage('${language}'))`)
    for (const reason of reasons.filter((reason) => reason !== 'other')) {
      const error = { reason, message: 'from the node' }
      const texts = [
        reasonText((key, values) => translate(language, undefined, key, values), error),
        await page.evaluate(
          `import('/web/shared/reasons.js').then((it) => it.reasonText(${JSON.stringify(error)}))`,
        ),
      ].filter(Boolean)
      assert.ok(texts.length, `${reason} has no text`)
      for (const text of texts.map(String)) {
        assert.match(text, reason === 'filtered' ? /^from the node$/ : script, `${reason} in ${language}`)
        assert.doesNotMatch(text, /[`_{]/, `${reason} in ${language}`)
      }
    }
  }
})
