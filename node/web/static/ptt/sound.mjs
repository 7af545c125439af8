// @ts-check
// Audio output, tones and the microphone, shared by all push-to-talk channels.
import { claimAudio } from '../lib/audiosession.mjs';
import { changed } from '../model.mjs';
import { Microphone } from '../voice/microphone.mjs';
import { kept } from '../voice/nets.mjs';
import { RATE } from './ogg.mjs';
import { codecLoaded } from './opus.mjs';

// The microphone stays open after a transmission, so that a reply loses no syllable.
const MICROPHONE_LINGER_MS = 60000;
const TONE_S = 0.06;
/** For each tone, its pitches in Hz and its vibration pattern (`buzz`) in ms. */
const TONES = { go: { pitches: [1100], buzz: [30] }, busy: { pitches: [420, 330, 420, 330], buzz: [80, 60, 80] }, alert: { pitches: [1320, 990, 1320], buzz: [300] } };

/** @type {{context: AudioContext, out: AudioNode, volumes: Map<string, GainNode>, worklet?: Promise<void>} | null} */
let audio = null;

export const canSound = () => isSecureContext && 'AudioWorkletNode' in globalThis && codecLoaded();

function ensureAudio() {
  if (audio) return audio;
  claimAudio();
  const context = new AudioContext({ sampleRate: RATE, latencyHint: 'interactive' });
  // prevents clipping when speakers are loud or overlap
  const out = new DynamicsCompressorNode(context, { threshold: -6, knee: 3, ratio: 12 });
  out.connect(context.destination);
  context.addEventListener('statechange', () => changed('nets'));
  audio = { context, out, volumes: new Map() };
  loadWorklet(audio).catch(() => {}); // load it now, so that the first press need not wait
  return audio;
}

/** @param {NonNullable<typeof audio>} a */
function loadWorklet(a) {
  a.worklet ??= a.context.audioWorklet.addModule(new URL('./capture.mjs', import.meta.url)).catch((e) => {
    a.worklet = undefined;
    throw e;
  });
  return a.worklet;
}

export const context = () => ensureAudio().context;

/** Reports whether audio is not running, as when the browser waits for a user gesture. */
export const withheld = () => audio?.context.state !== 'running';

export const wake = () => { if (audio && withheld()) audio.context.resume().catch(() => {}); };
for (const kind of ['pointerdown', 'pointerup', 'keydown']) addEventListener(kind, wake, { capture: true, passive: true });

/** Releases the audio output and the microphone. */
export function close() {
  closeMicrophone();
  audio?.context.close().catch(() => {});
  audio = null;
}

export const volumeOf = (/** @type {string} */ user) => kept.volumes[user] ?? 100;

/**
 * Returns the gain node for a speaker's audio, set to that speaker's current volume.
 * @param {string} user
 */
export function outputOf(user) {
  const a = ensureAudio();
  const gain = a.volumes.get(user) ?? new GainNode(a.context);
  if (!a.volumes.has(user)) {
    a.volumes.set(user, gain);
    gain.connect(a.out);
  }
  gain.gain.value = volumeOf(user) / 100;
  return gain;
}

/**
 * Plays a tone and returns its length in seconds.
 * @param {keyof typeof TONES} name
 */
export function tone(name) {
  const { pitches, buzz } = TONES[name];
  const a = ensureAudio();
  const begin = a.context.currentTime;
  const length = pitches.length * TONE_S;
  const wave = new OscillatorNode(a.context);
  const envelope = new GainNode(a.context, { gain: 0 });
  pitches.forEach((pitch, i) => wave.frequency.setValueAtTime(pitch, begin + i * TONE_S));
  envelope.gain.setTargetAtTime(0.15, begin, 0.003).setTargetAtTime(0, begin + length - 0.015, 0.003);
  wave.connect(envelope).connect(a.out);
  wave.start(begin);
  wave.stop(begin + length);
  if (navigator.userActivation?.hasBeenActive) navigator.vibrate?.(buzz);
  return length;
}

/** @type {Microphone | null} */
let microphone = null;
let closeTimer = 0;
let checkCapture = () => {};

export const microphoneLost = () => microphone?.lost === true;

function closeMicrophone() {
  clearTimeout(closeTimer);
  microphone?.close();
  microphone = null;
  claimAudio();
}

function closeMicrophoneLater() {
  clearTimeout(closeTimer);
  // A lost microphone stays open, so that it keeps trying to recover.
  closeTimer = setTimeout(() => (microphoneLost() ? closeMicrophoneLater() : closeMicrophone()), MICROPHONE_LINGER_MS);
}

/**
 * Passes microphone frames to onFrame, and calls onLost if the microphone is taken away. Resolves
 * to a function that stops the capture.
 * @param {(samples: Float32Array<ArrayBuffer>) => void} onFrame
 * @param {() => void} onLost
 */
export async function capture(onFrame, onLost) {
  const a = ensureAudio();
  clearTimeout(closeTimer);
  if (microphone?.track?.muted) closeMicrophone(); // reopening reclaims it from another app
  microphone ??= new Microphone(() => { checkCapture(); changed('nets'); });
  const [track] = await Promise.all([microphone.open(), loadWorklet(a)]).finally(closeMicrophoneLater);
  if (a !== audio) throw new DOMException('the nets are off', 'AbortError');
  if (track.muted) throw new DOMException('the system has muted the microphone', 'NotReadableError');
  track.enabled = true;
  const source = a.context.createMediaStreamSource(new MediaStream([track]));
  const frames = new AudioWorkletNode(a.context, 'capture', { numberOfOutputs: 0, channelCount: 1, channelCountMode: 'explicit' });
  const check = () => { if (microphone?.track !== track || track.muted) onLost(); };
  frames.port.onmessage = (e) => {
    closeMicrophoneLater();
    onFrame(e.data);
  };
  checkCapture = check;
  source.connect(frames);
  return () => {
    frames.port.onmessage = null;
    if (checkCapture === check) checkCapture = () => {};
    source.disconnect();
  };
}
