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
  const has = (/** @type {any} */ one) =>
    one && Object.entries(fields).every(([name, value]) => one[name] === value)
  if (has(base)) return base
  if (!has(variants.get(base))) variants.set(base, { ...base, ...fields })
  return variants.get(base)
}

/** Whether two lists have the very same entries. @param {unknown[]} one @param {unknown[]} other */
export const same = (one, other) =>
  one.length === other.length && one.every((entry, at) => entry === other[at])
