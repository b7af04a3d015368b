export type Attachment = import('../types.js').Attachment;
export type Say = import('./words.js').Say;
/** @param {{ content_type: string }} file */
export declare const kindOf: (file: {
    content_type: string;
}) => "audio" | "file" | "picture" | "video";
/** Whether a file has the name that the composer gives a recording. @param {Say} say @param {{ name: string }} file */
export declare const isVoice: (say: Say, { name }: {
    name: string;
}) => boolean;
/** @param {Say} say @param {{ name: string }} file */
export declare const fileName: (say: Say, file: {
    name: string;
}) => string;
/** @param {Say} say @param {number} bytes */
export declare const sizeOf: (say: Say, bytes: number) => string;
/** @param {Say} say @param {Attachment[]} [files] */
export declare function summaryOf(say: Say, files?: Attachment[]): string;
/** @param {Say} say @param {File} file @param {{ code?: string, message: string }} error */
export declare function uploadErrorText(say: Say, file: File, { code, message }: {
    code?: string;
    message: string;
}): string;
