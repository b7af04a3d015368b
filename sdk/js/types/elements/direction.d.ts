/** Closes every directional control that the text opens, and drops unmatched terminators. @param {string} text */
export declare function balance(text: string): string;
/** Wraps a text for use inside a sentence, so that its direction does not affect the rest. @param {string} text */
export declare function isolate(text: string): string;
/** The direction of a text's first letter. @param {string} text */
export declare const directionOf: (text: string) => "ltr" | "rtl";
