/** The shared sheets and an element's own, each parsed once. @param {string} own */
export declare const sheetsFor: (own: string) => CSSStyleSheet[];
