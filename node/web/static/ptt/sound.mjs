// @ts-check
// Loudspeaker, tones and microphone, which all nets share.
import { changed } from '../model.mjs';
import { kept } from '../voice/nets.mjs';
import { RATE } from './ogg.mjs';

const MICROPHONE_MS = 60000; // stays open after a spurt, so that the answer loses no syllable
const TONE_S = 0.06;
/** Pitches in hertz, and the buzz in milliseconds. */
const TONES = { go: { pitches: [1100], buzz: [30] }, busy: { pitches: [420, 330, 420, 330], buzz: [80, 60, 80] }, alert: { pitches: [1320, 990, 1320], buzz: [300] } };

/** @type {{context: AudioContext, out: AudioNode, volumes: Map<string, GainNode>, worklet?: Promise<void>} | null} */
let audio = null;

export const canSound = () => isSecureContext && 'AudioDecoder' in globalThis && 'AudioEncoder' in globalThis;

function opened() {
  if (audio) return audio;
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

/** @type {Promise<MediaStream> | null} */
let microphone = null;
let closing = 0;

function closeMicrophone() {
  clearTimeout(closing);
  microphone?.then((stream) => stream.getTracks().forEach((track) => track.stop()), () => {});
  microphone = null;
}

/**
 * Hands frames of the microphone to take, and calls gone if it is taken away. Resolves to what ends that.
 * @param {(samples: Float32Array<ArrayBuffer>) => void} take
 * @param {() => void} gone
 */
export async function capture(take, gone) {
  const a = opened();
  clearTimeout(closing);
  if (!(await microphone?.catch(() => null))?.active) {
    microphone = navigator.mediaDevices.getUserMedia({ audio: { channelCount: 1, noiseSuppression: true, autoGainControl: true } });
  }
  const [stream] = await Promise.all([microphone, worklet(a)]).catch((e) => {
    closeMicrophone();
    throw e;
  });
  if (!stream || a !== audio) throw new DOMException('the nets are off', 'AbortError');
  const source = a.context.createMediaStreamSource(stream);
  const frames = new AudioWorkletNode(a.context, 'capture', { numberOfOutputs: 0, channelCount: 1, channelCountMode: 'explicit' });
  const [track] = stream.getTracks();
  frames.port.onmessage = (e) => take(e.data);
  track.onended = gone;
  source.connect(frames);
  return () => {
    frames.port.onmessage = track.onended = null;
    source.disconnect();
    clearTimeout(closing);
    closing = setTimeout(closeMicrophone, MICROPHONE_MS);
  };
}
