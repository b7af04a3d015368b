/**
 * `base` with these fields. It is the same object until one of them changes, so that `!==` tells what to draw again.
 * @template {object} T
 * @param {T} base
 * @param {Partial<T>} fields
 * @returns {T}
 */
export declare function variant<T extends object>(base: T, fields: Partial<T>): T;
/** Whether two lists have the very same entries. @param {unknown[]} one @param {unknown[]} other */
export declare const same: (one: unknown[], other: unknown[]) => boolean;
