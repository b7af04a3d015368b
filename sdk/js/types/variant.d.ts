/**
 * Returns `base` with `fields` overridden. The result keeps its identity until one of the fields changes.
 * @template {object} T
 * @param {T} base
 * @param {Partial<T>} fields
 * @returns {T}
 */
export declare function variant<T extends object>(base: T, fields: Partial<T>): T;
/** Whether two lists have the very same entries. @param {unknown[]} a @param {unknown[]} b */
export declare const same: (a: unknown[], b: unknown[]) => boolean;
