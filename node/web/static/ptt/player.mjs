// @ts-check
// Plays a net's spurts one after the other. It never skips: what is heard of a spurt is
// its first so many frames, whether they came live or in a voice note. So no word is
// missed, and none is played twice.
import { changed } from '../model.mjs';
import { ALL, FRAME_S, heardOf, noteHeard } from '../voice/nets.mjs';
import { RATE } from './ogg.mjs';
import { Decoder } from './opus.mjs';
import * as sound from './sound.mjs';

export const ALERT = 2; // the least precedence of one

const AHEAD = 32; // frames that are decoded before their time
const BUNDLE = 5; // frames in a packet at most
const NEAR_S = 0.03;
const MOST_EXTRA_S = 0.6;
const STALL_MS = 1500; // then another spurt may go first
const KEPT_MS = 10 * 60e3;
const MOST_KEPT = 100;
const REPLAY_MS = 3600e3; // played is not heard: the phone may have been turned down
const MOST_REPLAYS = 500;

/**
 * @typedef {object} Spurt
 * @property {string} id
 * @property {string} user
 * @property {number} precedence
 * @property {Uint8Array[]} frames from the first on
 * @property {number} played
 * @property {boolean} live more frames are expected now
 * @property {number} lead seconds between a live frame's arrival and its sound
 * @property {number} news when it last grew
 * @property {(() => void)[]} whenHeard not empty: it has all its frames
 * @property {boolean} [noted] its frames are those of its voice note
 * @property {boolean} [again] it is played at the user's wish
 */
/** @typedef {{spurt: Spurt, decoder: Decoder, fed: number, at: number, begun: boolean, sources: Map<AudioBufferSourceNode, number>}} Run sources: with the time of their end */

/** @type {Set<Player>} */
const players = new Set();

/** Notes that one more frame has sounded. @param {Spurt} s */
function count(s) {
  if (s.played === ALL) return;
  s.played++;
  if (!s.again) noteHeard(s.user, s.id, s.played);
}

export class Player {
  /** @type {Spurt[]} */
  #spurts = [];
  /** @type {Run | null} */
  #run = null;
  /** @type {{spurt: Spurt, at: number}[]} what can be replayed, the newest first */
  history = [];
  /** The least precedence that is played now. */
  least = 0;
  #extra = 0; // seconds of lead that late frames have shown to be needed
  #timer = 0;

  constructor() { players.add(this); }

  close() {
    this.#stop();
    clearTimeout(this.#timer);
    this.#spurts = [];
    players.delete(this);
  }

  get playing() { return this.#run?.spurt ?? null; }

  /** The spurt of that name; a new one begins where its hearer was. @param {string} user @param {string} id @param {number} precedence */
  spurt(user, id, precedence) {
    let s = this.#spurts.find((x) => x.id === id && x.user === user && !x.again);
    if (!s) {
      s = { id, user, precedence, frames: [], played: heardOf(user, id), live: false, lead: 0, news: performance.now(), whenHeard: [] };
      this.#spurts = [...this.#spurts, s].slice(-MOST_KEPT);
    }
    return s;
  }

  /** Plays a spurt of the history from its start. @param {Spurt} [spurt] */
  again(spurt = this.history[0]?.spurt) {
    if (!spurt) return;
    this.#stop();
    this.#spurts = [{ ...spurt, played: 0, live: false, whenHeard: [], again: true }, ...this.#spurts.filter((s) => !s.again)];
    go();
  }

  /** Follows a change of a spurt. @param {Spurt} s */
  grown(s) {
    s.news = performance.now();
    go();
  }

  /** Whether an alert waits or sounds. */
  get alerting() { return this.#spurts.some((s) => s.precedence >= Math.max(ALERT, this.least) && !s.again && this.#isDue(s)); }

  /** Plays what is due. @param {number} least */
  step(least) {
    const now = performance.now();
    for (const s of this.#spurts) {
      if (!s.again && heardOf(s.user, s.id) === ALL) s.played = ALL; // by its key in the chat
      if (s.played >= s.frames.length && s.whenHeard.length > 0) {
        noteHeard(s.user, s.id, ALL);
        s.whenHeard.splice(0).forEach((tell) => tell());
      }
    }
    this.#spurts = this.#spurts.filter((s) => now - s.news < KEPT_MS || (s.again && this.#isDue(s)));
    while (Date.now() - (this.history.at(-1)?.at ?? Infinity) >= REPLAY_MS) {
      this.history.pop();
      changed('nets');
    }
    const rank = (/** @type {Spurt} */ s) => (s.precedence >= ALERT && !s.again ? 2 * s.precedence : 2 * Number(s.again === true)) + Number(s === this.playing);
    const [next] = this.#spurts.filter((s) => s.precedence >= Math.max(least, this.least) && this.#isDue(s)).sort((a, b) => rank(b) - rank(a));
    if (next !== this.#run?.spurt) {
      this.#stop();
      if (next) this.#begin(next);
    }
    this.#feed();
    clearTimeout(this.#timer);
    if (this.#run || this.history.length > 0) this.#timer = setTimeout(go, this.#run ? STALL_MS / 3 : REPLAY_MS / 60);
  }

  /** @param {Spurt} s */
  #isDue(s) {
    return s.played < s.frames.length || (s === this.playing && s.live && s.played < ALL && performance.now() - s.news < STALL_MS + 1000 * s.lead);
  }

  /** @param {Spurt} spurt */
  #begin(spurt) {
    const at = spurt.precedence >= ALERT && spurt.played === 0 && !spurt.again ? sound.context().currentTime + sound.tone('alert') : 0;
    this.#run = { spurt, decoder: new Decoder(), fed: spurt.played, at, begun: false, sources: new Map() };
    this.#extra /= 2;
    if (!spurt.again) this.history = [{ spurt, at: Date.now() }, ...this.history.filter((x) => x.spurt !== spurt)].slice(0, MOST_REPLAYS);
    changed('nets');
  }

  #feed() {
    const run = this.#run;
    for (; run && run.fed < Math.min(run.spurt.frames.length, run.spurt.played + AHEAD); run.fed++) {
      const samples = run.decoder.decode(run.spurt.frames[run.fed]);
      if (!samples) { // it is not confirmed as heard, so its voice note stays in the chat
        this.#spurts = this.#spurts.filter((s) => s !== run.spurt);
        queueMicrotask(go);
        return;
      }
      this.#schedule(run, samples);
    }
  }

  /** @param {Run} run @param {Float32Array<ArrayBuffer>} samples */
  #schedule(run, samples) {
    const { spurt } = run;
    const context = sound.context();
    const buffer = new AudioBuffer({ length: samples.length, sampleRate: RATE });
    buffer.copyToChannel(samples, 0);
    if (!run.begun || run.at < context.currentTime) {
      if (run.begun) this.#extra = Math.min(this.#extra + FRAME_S, MOST_EXTRA_S);
      const inHand = Math.max(0, spurt.frames.length - spurt.played - BUNDLE) * FRAME_S; // beyond one packet
      run.at = Math.max(run.at, context.currentTime + Math.max(NEAR_S, spurt.live ? spurt.lead + this.#extra - inHand : 0));
      run.at = Math.round(run.at * RATE) / RATE; // between two samples the frames would not join
      run.begun = true;
    }
    const source = new AudioBufferSourceNode(context, { buffer });
    source.connect(sound.outputOf(spurt.user));
    source.onended = () => {
      run.sources.delete(source);
      count(spurt);
      go();
    };
    source.start(run.at);
    run.at += buffer.duration;
    run.sources.set(source, run.at);
  }

  #stop() {
    if (!this.#run) return;
    for (const [source, end] of this.#run.sources) {
      if (end <= source.context.currentTime) count(this.#run.spurt); // a busy page is told of it late
      source.onended = null;
      source.stop();
    }
    this.#run.decoder.close();
    this.#run = null;
    changed('nets', 'heard');
  }
}

/** Lets all nets sound at once; during an alert all else waits. */
export function go() {
  const least = [...players].some((p) => p.alerting) ? ALERT : 0;
  for (const p of players) p.step(least);
}

/**
 * Holds sound back while the user speaks on a net, or it would be sent with the words. An
 * alert of that net is played. null ends it.
 * @param {Player | null} speaking
 */
export function hush(speaking) {
  for (const p of players) p.least = !speaking ? 0 : p === speaking ? ALERT : Infinity;
  go();
}
