// A native audio or video player that keeps its position when its signed URL is renewed.

import { el } from './dom.js'
import { fileName } from './file-words.js'
import { reserveSpace } from './picture.js'

/** After this many failures with one URL, the format is assumed to be unsupported. */
const MAX_ATTEMPTS = 3
/** The pause after a failure, in milliseconds. */
const RETRY_DELAY_MS = 1_000

/**
 * @param {import('./context.js').Context} context @param {'audio' | 'video'} kind
 * @param {import('../types.js').Attachment} file @param {import('./attached.js').WatchUrl} watch
 * @param {HTMLMediaElement} [playing] the file's previous player, which is kept if it plays
 */
export function player({ say }, kind, file, watch, playing) {
  const node =
    playing && !playing.paused
      ? playing
      : el(kind, {
          controls: true,
          preload: 'metadata',
          playsInline: true,
          ariaLabel: fileName(say, file),
        })
  if (kind === 'video') reserveSpace(node, file)
  let [latestUrl, failures, position, isPlaying] = [node.src, 0, 0, !node.paused]

  const load = () => {
    // While reloading, the player reports position 0, so keep the saved one.
    if (node.readyState) position = node.currentTime
    node.defaultPlaybackRate = node.playbackRate
    node.src = latestUrl
    if (position) node.currentTime = position
    if (isPlaying) node.play().catch(() => {})
  }
  node.onplay = () => {
    isPlaying = true
  }
  node.onpause = () => {
    if (node.error) return
    isPlaying = false
    if (node.src !== latestUrl) load()
  }
  node.onerror = () => {
    if (++failures < MAX_ATTEMPTS)
      setTimeout(() => node.error && node.isConnected && load(), node.src === latestUrl ? RETRY_DELAY_MS : 0)
  }
  watch((url) => {
    if (!url) return
    latestUrl = url
    failures = 0
    // Do not interrupt playback while the old URL still works.
    if (!isPlaying || node.error) load()
  })
  return node
}
