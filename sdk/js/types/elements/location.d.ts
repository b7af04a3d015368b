/** The file itself if it is no JPEG. @param {File} file */
export declare function withoutLocation(file: File): Promise<File>;
