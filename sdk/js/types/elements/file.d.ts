/** Replaces each invisible character in a name with U+FFFD, which preserves the length. @param {string} name */
export declare const exposed: (name: string) => string;
/** @param {{ name: string }} file */
export declare const visibleName: ({ name }: {
    name: string;
}) => string;
/** @param {number | undefined} n bytes */
export declare function size(n: number | undefined): string;
