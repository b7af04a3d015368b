// Parses an OpenAPI 3 document for the API reference: its operations by tag, with `$ref`s resolved.
//
//   const description = new Description(await response.json())
//   description.groups[0].operations[0].answers
//
// Schemas may be recursive, so `resolve` resolves them lazily.

/**
 * @typedef {Record<string, any>} Schema
 * @typedef {{ name: string, in: string, required: boolean, description: string, schema: Schema }} Parameter
 * @typedef {{ type: string, schema: Schema }} Content
 * @typedef {{ status: string, description: string, content: Content[] }} ApiResponse
 *
 * @typedef {object} Operation
 * @property {string} id
 * @property {string} method in capitals
 * @property {string} path
 * @property {string} summary
 * @property {string} description
 * @property {boolean} deprecated
 * @property {Parameter[]} parameters
 * @property {(Content & { required: boolean, description: string }) | undefined} body
 * @property {ApiResponse[]} answers
 * @property {string[]} callers who may call it, in the document's words; empty for everybody
 * @property {string} words the text that the filter searches, in lower case
 */

const METHODS = ['get', 'post', 'put', 'patch', 'delete', 'head', 'options', 'trace']

export class Description {
  /** @param {Schema} document */
  constructor(document) {
    this.document = document
    this.info = document.info ?? {}
    this.operations = Object.entries(document.paths ?? {}).flatMap(([path, item]) => {
      const pathItem = this.resolve(item)
      return METHODS.filter((method) => pathItem[method]).map((method) =>
        this.#operation(path, method, pathItem),
      )
    })
    const tagged = this.operations.map(({ tag }) => tag)
    const tags = new Map(
      (document.tags ?? []).map((/** @type {Schema} */ tag) => [tag.name, tag.description]),
    )
    this.groups = [...new Set([...tags.keys(), ...tagged])]
      .map((name) => ({
        name: tags.get(name) || name,
        operations: this.operations.filter(({ tag }) => tag === name),
      }))
      .filter(({ operations }) => operations.length)
  }

  /**
   * Resolves the `$ref` and `allOf` of a schema or other object. Its own properties win; `$name` is the referenced
   * name.
   * @param {Schema | boolean | undefined} part @param {string[]} [visited] the references already followed, to stop at a cycle
   * @returns {Schema}
   */
  resolve(part, visited = []) {
    if (!part || typeof part === 'boolean') return {}
    const { $ref: reference, allOf, ...own } = part
    if (reference && !visited.includes(reference))
      return {
        ...this.resolve(this.#lookUp(reference), [...visited, reference]),
        ...own,
        $name: nameOf(reference),
      }
    if (!allOf) return own
    const parts = [...allOf.map((/** @type {Schema} */ member) => this.resolve(member, visited)), own]
    return {
      ...Object.assign({}, ...parts),
      $name: parts.length === 2 ? parts[0].$name : undefined,
      properties: Object.assign({}, ...parts.map(({ properties }) => properties)),
      required: parts.flatMap(({ required = [] }) => required),
    }
  }

  /** @param {string} reference such as `#/components/schemas/Id` */
  #lookUp(reference) {
    if (!reference.startsWith('#/')) return { description: reference }
    const keys = reference.slice(2).split('/')
    return keys.reduce((part, key) => part?.[unescapePointer(key)], this.document)
  }

  /** @param {string} path @param {string} method @param {Schema} item */
  #operation(path, method, item) {
    const definition = item[method]
    /** @type {Parameter[]} */
    const parameters = [...(item.parameters ?? []), ...(definition.parameters ?? [])].map((declared) => {
      const { name, in: location, required = false, description = '', schema = {} } = this.resolve(declared)
      return { name, in: location, required, description, schema }
    })
    const body = definition.requestBody && this.resolve(definition.requestBody)
    const [content] = body ? this.#content(body) : []
    const operation = {
      id: definition.operationId ?? `${method}${path.replace(/\W+/g, '-')}`,
      method: method.toUpperCase(),
      path,
      tag: definition.tags?.[0] ?? '',
      summary: definition.summary ?? path,
      description: definition.description ?? '',
      deprecated: Boolean(definition.deprecated),
      // An operation's parameter overrides the path's parameter of the same name and location.
      parameters: parameters.filter(
        (parameter, index) =>
          !parameters.some(
            (other, at) => at > index && other.name === parameter.name && other.in === parameter.in,
          ),
      ),
      body: content && { required: Boolean(body.required), description: body.description ?? '', ...content },
      answers: Object.entries(definition.responses ?? {}).map(([status, response]) => {
        const resolved = this.resolve(response)
        return { status, description: resolved.description ?? '', content: this.#content(resolved) }
      }),
      callers: this.#callers(definition.security ?? this.document.security ?? []),
    }
    const searchTerms = [method, path, operation.id, operation.summary, operation.description]
    const fields = [
      ...operation.parameters.map(({ name }) => name),
      // Index only successful responses, since all errors have the same fields.
      ...[operation.body, ...operation.answers.flatMap(successContent)].flatMap((payload) =>
        payload ? [...this.#fieldNames(payload.schema)] : [],
      ),
    ]
    return { ...operation, words: [...searchTerms, ...new Set(fields)].join(' ').toLowerCase() }
  }

  /** @param {Schema} holder @returns {Content[]} */
  #content({ content = {} }) {
    return Object.entries(content).map(([type, { schema = {} }]) => ({ type, schema }))
  }

  /**
   * Describes who may call an operation. Any one security requirement suffices, and an empty one allows everybody.
   * @param {Schema[]} security
   */
  #callers(security) {
    if (security.some((requirement) => !Object.keys(requirement).length)) return []
    const schemes = this.document.components?.securitySchemes ?? {}
    return security.map((requirement) =>
      Object.keys(requirement)
        .map((name) => this.resolve(schemes[name]).description ?? name)
        .join(' + '),
    )
  }

  /**
   * The names of all fields that a schema has, however deep.
   * @param {Schema | undefined} schema @param {Set<string>} [names] @param {Set<unknown>} [seen]
   */
  #fieldNames(schema, names = new Set(), seen = new Set()) {
    const identity = schema?.$ref ?? schema
    if (!schema || seen.has(identity)) return names
    seen.add(identity)
    const { properties = {}, items, additionalProperties, oneOf = [], anyOf = [] } = this.resolve(schema)
    for (const name of Object.keys(properties)) names.add(name)
    for (const child of [...Object.values(properties), items, additionalProperties, ...oneOf, ...anyOf])
      if (child && typeof child === 'object') this.#fieldNames(child, names, seen)
    return names
  }
}

/** @param {ApiResponse} answer */
const successContent = ({ status, content }) => (status.startsWith('2') ? content : [])

/** `~1` and `~0` stand for `/` and `~`. @param {string} key */
const unescapePointer = (key) => decodeURIComponent(key).replaceAll('~1', '/').replaceAll('~0', '~')

/** @param {string} reference */
const nameOf = (reference) => unescapePointer(reference.split('/').pop() ?? '')
