// The sound of a new message: two short notes, which need no file.

/** The notes' frequencies, in hertz. */
const NOTES = [784, 1_047]
/** The time between the notes, and the length of each, in seconds. */
const [GAP_S, LENGTH_S] = [0.11, 0.4]
const VOLUME = 0.2
/** Messages within this time share one sound. */
const PAUSE_MS = 1_000

/** @type {AudioContext | undefined} */
let audio
let playedAt = -Infinity

/** Safari plays only through a context that a click or key has started. A running one would keep the speaker awake. */
function prepare() {
  if (audio || !self.AudioContext || navigator.userActivation?.hasBeenActive === false) return
  audio = new AudioContext()
  audio.suspend().catch(() => {})
}
for (const type of ['click', 'keyup']) addEventListener(type, prepare, true)

/** Returns `false` if the browser allows no sound, since the person has not touched the page yet. */
export function playSound() {
  prepare()
  const context = audio
  if (!context) return false
  if (performance.now() - playedAt < PAUSE_MS) return true
  playedAt = performance.now()
  context.resume().catch(() => {})
  for (const [at, frequency] of NOTES.entries()) {
    const [note, gain] = [new OscillatorNode(context, { frequency }), new GainNode(context, { gain: 0 })]
    const start = context.currentTime + at * GAP_S
    gain.gain.setValueAtTime(0, start).linearRampToValueAtTime(VOLUME, start + 0.01)
    gain.gain.exponentialRampToValueAtTime(0.001, start + LENGTH_S)
    note.connect(gain).connect(context.destination)
    if (at === NOTES.length - 1) note.onended = () => context.suspend().catch(() => {})
    note.start(start)
    note.stop(start + LENGTH_S)
  }
  return true
}
