// @ts-check
// An audio worklet that passes the microphone's samples to the page, one frame at a time.

const FRAME_SAMPLES = 2880; // as in ogg.mjs: not every browser lets a worklet import

/** @type {{AudioWorkletProcessor: new () => {port: MessagePort}, registerProcessor: (name: string, processor: unknown) => void}} */
const { AudioWorkletProcessor, registerProcessor } = /** @type {any} */ (globalThis);

registerProcessor('capture', class extends AudioWorkletProcessor {
  frame = new Float32Array(FRAME_SAMPLES);
  filled = 0;
  begun = false;

  /** @param {Float32Array[][]} inputs */
  process([[samples]]) {
    if (!samples) return !this.begun; // not connected yet, or no longer
    this.begun = true;
    for (const sample of samples) {
      this.frame[this.filled] = sample;
      this.filled++;
      if (this.filled < FRAME_SAMPLES) continue;
      this.port.postMessage(this.frame);
      this.filled = 0;
    }
    return true;
  }
});
