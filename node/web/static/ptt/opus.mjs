// @ts-check
// libopus as WebAssembly. Some browsers have no Opus encoder and others ignore a constant
// bit rate, so all use this one.
import { FRAME_BYTES, FRAME_SAMPLES, RATE } from './ogg.mjs';

const LIBRARY = '/v/opus-1.0.3.wasm';
const FULL_SCALE = 32767;

// From opus_defines.h.
const [APPLICATION_VOIP, SIGNAL_VOICE] = [2048, 3001];
const [SET_BITRATE, SET_VBR, SET_COMPLEXITY, SET_SIGNAL] = [4002, 4006, 4010, 4024];
const SETTINGS = [[SET_BITRATE, 8 * FRAME_BYTES * RATE / FRAME_SAMPLES], [SET_VBR, 0], [SET_COMPLEXITY, 10], [SET_SIGNAL, SIGNAL_VOICE]];

/** @type {Record<string, (...args: number[]) => number> & {memory: WebAssembly.Memory}} */
let opus;
let [pcmAt, packetAt] = [0, 0];

// Views are made for each use, because they become invalid when the memory grows.
const pcm = () => new Int16Array(opus.memory.buffer, pcmAt, FRAME_SAMPLES);
const packet = () => new Uint8Array(opus.memory.buffer, packetAt, FRAME_BYTES);

export const codecLoaded = () => Boolean(opus);

/** Rejects if the node is unreachable. In a browser that refuses WebAssembly the codec stays unloaded. */
export async function loadCodec() {
  if (opus || !globalThis.WebAssembly) return;
  const response = await fetch(LIBRARY);
  if (!response.ok) throw new Error(`opus: status ${response.status}`);
  const unused = () => 0;
  const loaded = await WebAssembly.instantiate(await response.arrayBuffer(), {
    env: { emscripten_notify_memory_growth: unused },
    wasi_snapshot_preview1: { fd_close: unused, fd_seek: unused, fd_write: unused, proc_exit: unused },
  }).catch(() => null);
  if (!loaded || codecLoaded()) return;
  opus = /** @type {any} */ (loaded.instance.exports);
  opus._initialize();
  [pcmAt, packetAt] = [opus.malloc(2 * FRAME_SAMPLES), opus.malloc(FRAME_BYTES)];
  const warmUp = new Encoder(); // browsers compile on first use, which would delay the first word
  warmUp.encode(new Float32Array(FRAME_SAMPLES).map((_, i) => Math.sin(i / 40) / 2));
  warmUp.close();
}

export class Encoder {
  #state = opus.malloc(opus.opus_encoder_get_size(1));

  constructor() {
    opus.opus_encoder_init(this.#state, RATE, 1, APPLICATION_VOIP);
    for (const [request, value] of SETTINGS) opus.opus_encoder_ctl_set(this.#state, request, value);
  }

  /** Returns exactly FRAME_BYTES, since a varying size would reveal what is said, or null on failure. @param {Float32Array} samples */
  encode(samples) {
    pcm().set(samples.map((v) => Math.max(-1, Math.min(1, v)) * FULL_SCALE));
    return opus.opus_encode(this.#state, pcmAt, FRAME_SAMPLES, packetAt, FRAME_BYTES) === FRAME_BYTES ? packet().slice() : null;
  }

  close() { opus.free(this.#state); }
}

export class Decoder {
  #state = opus.malloc(opus.opus_decoder_get_size(1));

  constructor() { opus.opus_decoder_init(this.#state, RATE, 1); }

  /** Returns null for an invalid frame. @param {Uint8Array} frame of FRAME_BYTES */
  decode(frame) {
    packet().set(frame);
    const length = opus.opus_decode(this.#state, packetAt, frame.length, pcmAt, FRAME_SAMPLES, 0);
    return length > 0 ? new Float32Array(pcm().subarray(0, length)).map((v) => v / FULL_SCALE) : null;
  }

  close() { opus.free(this.#state); }
}
