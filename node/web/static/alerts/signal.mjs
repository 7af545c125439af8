// @ts-check
// Tones and vibration. Each kind has a rhythm of its own, to be told apart in a pocket.
import { claimAudio } from '../lib/audiosession.mjs';
import { changed } from '../model.mjs';
import { chosen } from './choices.mjs';

/** @typedef {keyof typeof SIGNALS} Kind */

/** rhythm: milliseconds on and off in turn. pitches: hertz, in turn. every: milliseconds until it is given again. */
const SIGNALS = {
  EMERGENCY: { rhythm: [400, 30, 400, 30, 400, 30, 400], pitches: [960, 720], every: 10000 },
  FLASH: { rhythm: [140, 70, 140, 70, 140, 70, 420], pitches: [1320], every: 10000 },
  IMMEDIATE: { rhythm: [220, 120, 220], pitches: [880, 1100], every: 60000 },
  CALL: { rhythm: [500, 200, 500], pitches: [660, 830], every: 3000 },
  LOST: { rhythm: [300, 60, 300, 60, 600], pitches: [1040, 780, 520], every: 10000 },
  MESSAGE: { rhythm: [160], pitches: [990], every: 0 }, // never repeated
};
const LOUDNESS = 0.4;
const EDGE_S = 0.01; // a tone that begins at once clicks
const VERDICT_MS = 1000; // a browser that withholds sound does not say so: it never answers

/** @type {AudioContext | null} */
let audio = null;
let allowed = false;
let asked = false;
let playing = 0;

/** Whether a tone is wanted and the browser waits for a touch before it plays one. */
export const soundWithheld = () => asked && !allowed && chosen('signal') === 'tone';

/** Asks the browser for sound. It gives it during or after a touch. */
export function askForSound() {
  if (allowed || !globalThis.AudioContext) return;
  audio ??= new AudioContext();
  setTimeout(() => { asked = true; changed('sound'); }, VERDICT_MS);
  audio.resume().then(() => { allowed = true; rest(); changed('sound'); }, () => {});
}

/** An open output costs battery. */
function rest() {
  if (playing === 0) audio?.suspend().catch(() => {});
}

/** @param {Kind} kind */
export const rhythmOf = (kind) => SIGNALS[kind].rhythm;

/**
 * Gives a signal once, as far as the user wants it and the browser lets it.
 * @param {Kind} kind
 */
export function signal(kind) {
  const { rhythm, pitches } = SIGNALS[kind];
  const how = chosen('signal');
  if (how !== 'none' && navigator.userActivation?.hasBeenActive !== false) navigator.vibrate?.(rhythm);
  if (how !== 'tone' || !audio || !allowed) return;
  claimAudio();
  audio.resume().catch(() => {});
  const [tone, level] = [new OscillatorNode(audio, { type: 'triangle' }), new GainNode(audio, { gain: 0 })];
  let at = audio.currentTime + EDGE_S;
  rhythm.forEach((ms, i) => {
    if (i % 2 === 0) tone.frequency.setValueAtTime(pitches[(i / 2) % pitches.length], at);
    level.gain.setTargetAtTime(i % 2 === 0 ? LOUDNESS : 0, at, EDGE_S / 3);
    at += ms / 1000;
  });
  level.gain.setTargetAtTime(0, at, EDGE_S / 3);
  tone.connect(level).connect(audio.destination);
  tone.addEventListener('ended', () => { level.disconnect(); playing--; rest(); });
  playing++;
  tone.start();
  tone.stop(at + 3 * EDGE_S);
}

/** @type {Kind | undefined} */
let repeating;
let timer = 0;

/**
 * Gives a signal again and again, until this is called with another kind or none.
 * @param {Kind | undefined} kind
 */
export function repeat(kind) {
  if (kind === repeating) return;
  repeating = kind;
  clearInterval(timer);
  if (kind) timer = setInterval(() => signal(kind), SIGNALS[kind].every);
}
