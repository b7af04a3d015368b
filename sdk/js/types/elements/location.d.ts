/** Returns a copy without location metadata, or the file itself if it is not a JPEG. @param {File} file */
export declare function withoutLocation(file: File): Promise<File>;
