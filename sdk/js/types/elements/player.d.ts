/**
 * @param {import('./context.js').Context} context @param {'audio' | 'video'} kind
 * @param {import('../types.js').Attachment} file @param {import('./attached.js').WatchUrl} watch
 * @param {HTMLMediaElement} [playing] the file's previous player, which is kept if it plays
 */
export declare function player({ say }: import('./context.js').Context, kind: 'audio' | 'video', file: import('../types.js').Attachment, watch: import('./attached.js').WatchUrl, playing?: HTMLMediaElement): HTMLAudioElement;
