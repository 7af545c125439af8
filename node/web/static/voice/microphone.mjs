// @ts-check
// A microphone that reopens when its device goes away, as when a headset is unplugged.
import { recordAudio } from '../lib/audiosession.mjs';

const SPEECH = { channelCount: 1, echoCancellation: true, noiseSuppression: true, autoGainControl: true };
const RETRY_MS = 2000;

export class Microphone {
  /** @type {MediaStreamTrack | null} each new one is disabled until its user enables it */
  track = null;
  /** @type {Promise<MediaStreamTrack> | null} */
  #opening = null;
  #failed = false;
  #closed = false;
  #retry = 0;
  #changed;

  /** @param {() => void} changed is called when track or lost may have changed */
  constructor(changed) { this.#changed = changed; }

  /** It could not be reopened, or the system has muted it, for example during a phone call. */
  get lost() { return this.#failed || this.track?.muted === true; }

  /** Resolves to a live track. Rejects if there is no device or no permission. */
  async open() {
    if (this.track?.readyState === 'live') return this.track;
    this.#opening ??= this.#request().finally(() => { this.#opening = null; });
    return this.#opening;
  }

  async #request() {
    const [track] = this.#closed ? [] : (await recordAudio(SPEECH)).getAudioTracks();
    if (this.#closed) {
      track?.stop();
      throw new DOMException('the microphone was closed', 'AbortError');
    }
    track.enabled = false;
    track.onmute = track.onunmute = () => this.#changed();
    track.onended = () => {
      this.track = null;
      this.#changed();
      this.reopen();
    };
    this.track = track;
    this.#failed = false;
    this.#changed();
    return track;
  }

  /** Keeps trying, except after a refusal: each try might prompt the user. */
  async reopen() {
    await this.open().catch((e) => {
      if (this.#closed) return;
      this.#failed = true;
      clearTimeout(this.#retry);
      if (e.name !== 'NotAllowedError') this.#retry = setTimeout(() => this.reopen(), RETRY_MS);
      this.#changed();
    });
  }

  close() {
    this.#closed = true;
    clearTimeout(this.#retry);
    this.track?.stop();
  }
}
