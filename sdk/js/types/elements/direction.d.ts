/** The text, ending every control that it begins and no other. @param {string} text */
export declare function balance(text: string): string;
/** The text as a part of a sentence: it has its own direction, and affects nothing else. @param {string} text */
export declare function isolate(text: string): string;
/** That of a text's first letter. @param {string} text */
export declare const directionOf: (text: string) => "ltr" | "rtl";
