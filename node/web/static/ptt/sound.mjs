// @ts-check
// Loudspeaker, tones and microphone, which all nets share.
import { claimAudio } from '../lib/audiosession.mjs';
import { changed } from '../model.mjs';
import { Microphone } from '../voice/microphone.mjs';
import { kept } from '../voice/nets.mjs';
import { RATE } from './ogg.mjs';
import { codecLoaded } from './opus.mjs';

const MICROPHONE_MS = 60000; // stays open after a spurt, so that the answer loses no syllable
const TONE_S = 0.06;
/** Pitches in hertz, and the buzz in milliseconds. */
const TONES = { go: { pitches: [1100], buzz: [30] }, busy: { pitches: [420, 330, 420, 330], buzz: [80, 60, 80] }, alert: { pitches: [1320, 990, 1320], buzz: [300] } };

/** @type {{context: AudioContext, out: AudioNode, volumes: Map<string, GainNode>, worklet?: Promise<void>} | null} */
let audio = null;

export const canSound = () => isSecureContext && 'AudioWorkletNode' in globalThis && codecLoaded();

function opened() {
  if (audio) return audio;
  claimAudio();
  const context = new AudioContext({ sampleRate: RATE, latencyHint: 'interactive' });
  const out = new DynamicsCompressorNode(context, { threshold: -6, knee: 3, ratio: 12 }); // for loud speakers, and several at once
  out.connect(context.destination);
  context.addEventListener('statechange', () => changed('nets'));
  audio = { context, out, volumes: new Map() };
  worklet(audio).catch(() => {}); // now, so that the first press need not wait for it
  return audio;
}

/** @param {NonNullable<typeof audio>} a */
function worklet(a) {
  a.worklet ??= a.context.audioWorklet.addModule(new URL('./capture.mjs', import.meta.url)).catch((e) => {
    a.worklet = undefined;
    throw e;
  });
  return a.worklet;
}

export const context = () => opened().context;

/** Whether the browser waits for a touch before it gives sound. */
export const withheld = () => audio?.context.state !== 'running';

export const wake = () => { if (audio && withheld()) audio.context.resume().catch(() => {}); };
for (const kind of ['pointerdown', 'pointerup', 'keydown']) addEventListener(kind, wake, { capture: true, passive: true });

/** Frees loudspeaker and microphone. */
export function close() {
  closeMicrophone();
  audio?.context.close().catch(() => {});
  audio = null;
}

export const volumeOf = (/** @type {string} */ user) => kept.volumes[user] ?? 100;

/** Where a speaker's sound goes, at the volume that is chosen now. @param {string} user */
export function outputOf(user) {
  const a = opened();
  const gain = a.volumes.get(user) ?? new GainNode(a.context);
  if (!a.volumes.has(user)) a.volumes.set(user, gain).get(user)?.connect(a.out);
  gain.gain.value = volumeOf(user) / 100;
  return gain;
}

/** Gives a tone, and returns its seconds. @param {keyof typeof TONES} name */
export function tone(name) {
  const { pitches, buzz } = TONES[name];
  const a = opened();
  const [begin, length] = [a.context.currentTime, pitches.length * TONE_S];
  const [wave, edge] = [new OscillatorNode(a.context), new GainNode(a.context, { gain: 0 })];
  pitches.forEach((pitch, i) => wave.frequency.setValueAtTime(pitch, begin + i * TONE_S));
  edge.gain.setTargetAtTime(0.15, begin, 0.003).setTargetAtTime(0, begin + length - 0.015, 0.003);
  wave.connect(edge).connect(a.out);
  wave.start(begin);
  wave.stop(begin + length);
  if (navigator.userActivation?.hasBeenActive) navigator.vibrate?.(buzz);
  return length;
}

/** @type {Microphone | null} */
let microphone = null;
let closing = 0;
let checkCapture = () => {};

export const microphoneLost = () => microphone?.lost === true;

function closeMicrophone() {
  clearTimeout(closing);
  microphone?.close();
  microphone = null;
  claimAudio();
}

function closeMicrophoneLater() {
  clearTimeout(closing);
  closing = setTimeout(() => (microphoneLost() ? closeMicrophoneLater() : closeMicrophone()), MICROPHONE_MS); // a lost one keeps trying
}

/**
 * Hands frames of the microphone to take, and calls gone if it is taken away. Resolves to what ends that.
 * @param {(samples: Float32Array<ArrayBuffer>) => void} take
 * @param {() => void} gone
 */
export async function capture(take, gone) {
  const a = opened();
  clearTimeout(closing);
  if (microphone?.track?.muted) closeMicrophone(); // asking again takes it back from another app
  microphone ??= new Microphone(() => { checkCapture(); changed('nets'); });
  const [track] = await Promise.all([microphone.open(), worklet(a)]).finally(closeMicrophoneLater);
  if (a !== audio) throw new DOMException('the nets are off', 'AbortError');
  if (track.muted) throw new DOMException('the system has muted the microphone', 'NotReadableError');
  track.enabled = true;
  const source = a.context.createMediaStreamSource(new MediaStream([track]));
  const frames = new AudioWorkletNode(a.context, 'capture', { numberOfOutputs: 0, channelCount: 1, channelCountMode: 'explicit' });
  const check = () => { if (microphone?.track !== track || track.muted) gone(); };
  frames.port.onmessage = (e) => {
    closeMicrophoneLater();
    take(e.data);
  };
  checkCapture = check;
  source.connect(frames);
  return () => {
    frames.port.onmessage = null;
    if (checkCapture === check) checkCapture = () => {};
    source.disconnect();
  };
}
