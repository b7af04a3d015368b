// The JavaScript and Python backend clients have the same methods, with the same parameters.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import ts from '@typescript/typescript6'

/** Each public method's positional parameters in order, and its options. @typedef {Record<string, [string[], string[]]>} Methods */

const path = (/** @type {string} */ name) => fileURLToPath(new URL(name, import.meta.url))

/** Prints the methods of `Backend` and the classes that it builds on, without importing their dependencies. */
const LIST_PYTHON = `
import ast, json, pathlib, sys
print(json.dumps({
    method.name: [
        [arg.arg for arg in [*method.args.posonlyargs, *method.args.args, method.args.kwarg] if arg][1:],
        [arg.arg for arg in method.args.kwonlyargs],
    ]
    for file in pathlib.Path(sys.argv[1]).glob("*.py")
    for found in ast.parse(file.read_bytes()).body
    if isinstance(found, ast.ClassDef) and found.name in ("Backend", "Files", "Streams")
    for method in found.body
    if isinstance(method, ast.FunctionDef | ast.AsyncFunctionDef) and not method.name.startswith("_")
}))`

/** Python's options that have another name in JavaScript. @type {Record<string, string>} */
const RENAMED = { progress: 'onProgress', cancel: 'signal' }
/** The last parameter has the options if it has one of these names. */
const OPTIONS = ['options', 'changes', 'filter']

/** @param {Methods} methods @returns {Methods} */
const comparable = (methods) =>
  Object.fromEntries(
    Object.entries(methods).map(([name, [positional, options]]) => [
      name.replace(/_(.)/g, (_, letter) => letter.toUpperCase()),
      // More calls can be cancelled in JavaScript.
      [
        positional,
        options
          .map((option) => RENAMED[option] ?? option)
          .filter((option) => option !== 'signal')
          .sort(),
      ],
    ]),
  )

/** @returns {Methods} */
const python = () =>
  JSON.parse(execFileSync('python3', ['-c', LIST_PYTHON, path('../../python/src/roost_im')]).toString())

/** @returns {Methods} */
function javascript() {
  const file = path('../src/backend.js')
  const program = ts.createProgram([file], {
    allowJs: true,
    strict: true,
    lib: ['lib.es2022.d.ts'],
    types: [],
  })
  const checker = program.getTypeChecker()
  const members = program.getSourceFile(file)?.statements.find(ts.isClassDeclaration)?.members ?? []
  const methods = [...members].filter(ts.isMethodDeclaration).filter(({ name }) => ts.isIdentifier(name))
  return Object.fromEntries(
    methods.map(({ name, parameters }) => {
      const options = parameters.find(({ name }) => !ts.isIdentifier(name) || OPTIONS.includes(name.text))
      const type = options && checker.getTypeAtLocation(options).getNonNullableType()
      const positional = parameters.filter((parameter) => parameter !== options)
      return [
        name.getText(),
        [positional.map(({ name }) => name.getText()), type?.getProperties().map(({ name }) => name) ?? []],
      ]
    }),
  )
}

test("`Backend` has the methods and parameters of Python's", () => {
  const expected = comparable(python())
  assert.ok(expected.send && expected.upload, 'both Python classes were found')
  assert.deepEqual(comparable(javascript()), expected)
})
