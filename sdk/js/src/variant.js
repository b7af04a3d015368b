// Memoized copies of stored objects with display fields overridden, so that UIs can detect changes by identity.

/** @type {WeakMap<object, any>} */
const variants = new WeakMap()

/**
 * Returns `base` with `fields` overridden. The result keeps its identity until one of the fields changes.
 * @template {object} T
 * @param {T} base
 * @param {Partial<T>} fields
 * @returns {T}
 */
export function variant(base, fields) {
  const has = (/** @type {any} */ object) =>
    object && Object.entries(fields).every(([name, value]) => object[name] === value)
  if (has(base)) return base
  if (!has(variants.get(base))) variants.set(base, { ...base, ...fields })
  return variants.get(base)
}

/** Whether two lists have the very same entries. @param {unknown[]} a @param {unknown[]} b */
export const same = (a, b) => a.length === b.length && a.every((entry, at) => entry === b[at])
