// @ts-check
// Plays a push-to-talk channel's spurts (transmissions) one after another. The player never skips
// frames: the played part of a spurt is always its first n frames, whether they arrived live or
// later in the spurt's voice note. So no word is missed or played twice.
import { changed } from '../model.mjs';
import { ALL, FRAME_S, heardOf, noteHeard } from '../voice/nets.mjs';
import { RATE } from './ogg.mjs';
import { Decoder } from './opus.mjs';
import * as sound from './sound.mjs';

export const ALERT = 2; // the lowest precedence of an alert

const DECODE_AHEAD = 32; // frames
const MAX_PACKET_FRAMES = 5;
const MIN_LEAD_S = 0.03;
const MAX_EXTRA_LEAD_S = 0.6;
const STALL_MS = 1500; // after this long without frames, another spurt may go first
const KEPT_MS = 10 * 60e3;
const MAX_SPURTS = 100;
const REPLAY_MS = 3600e3; // played does not mean heard: the volume may have been down
const MAX_REPLAYS = 500;

/**
 * @typedef {object} Spurt
 * @property {string} id
 * @property {string} user
 * @property {number} precedence
 * @property {Uint8Array[]} frames from the start of the spurt
 * @property {number} played the number of frames played
 * @property {boolean} live more frames are expected now
 * @property {number} lead seconds between a live frame's arrival and its playback
 * @property {number} news when frames were last added
 * @property {(() => void)[]} whenHeard callbacks for the end of playback; present only once all frames are here
 * @property {boolean} [noted] its frames come from its voice note
 * @property {boolean} [again] it is a replay that the user asked for
 */
/** @typedef {{spurt: Spurt, decoder: Decoder, fed: number, at: number, begun: boolean, sources: Map<AudioBufferSourceNode, number>}} Run the playback of one spurt; sources maps to end times */

/** @type {Set<Player>} */
const players = new Set();

/**
 * Records that one more frame has been played.
 * @param {Spurt} s
 */
function countPlayedFrame(s) {
  if (s.played === ALL) return;
  s.played++;
  if (!s.again) noteHeard(s.user, s.id, s.played);
}

export class Player {
  /** @type {Spurt[]} */
  #spurts = [];
  /** @type {Run | null} */
  #run = null;
  /**
   * The spurts that can be replayed, newest first.
   * @type {{spurt: Spurt, at: number}[]}
   */
  history = [];
  /** The lowest precedence that may play now. */
  least = 0;
  #extraLead = 0; // seconds of extra buffering, added after late frames
  #timer = 0;

  constructor() { players.add(this); }

  close() {
    this.#stop();
    clearTimeout(this.#timer);
    this.#spurts = [];
    players.delete(this);
  }

  get playing() { return this.#run?.spurt ?? null; }

  /**
   * Finds or creates a spurt. Playback of a new spurt starts after the frames that the user has
   * already heard.
   * @param {string} user @param {string} id @param {number} precedence
   */
  spurt(user, id, precedence) {
    let s = this.#spurts.find((x) => x.id === id && x.user === user && !x.again);
    if (!s) {
      s = { id, user, precedence, frames: [], played: heardOf(user, id), live: false, lead: 0, news: performance.now(), whenHeard: [] };
      this.#spurts = [...this.#spurts, s].slice(-MAX_SPURTS);
    }
    return s;
  }

  /**
   * Replays a spurt from the history, by default the newest.
   * @param {Spurt} [spurt]
   */
  again(spurt = this.history[0]?.spurt) {
    if (!spurt) return;
    this.#stop();
    this.#spurts = [{ ...spurt, played: 0, live: false, whenHeard: [], again: true }, ...this.#spurts.filter((s) => !s.again)];
    go();
  }

  /**
   * Call after a spurt has gained frames or ended.
   * @param {Spurt} s
   */
  grown(s) {
    s.news = performance.now();
    go();
  }

  /** Whether an alert is waiting or playing. */
  get alerting() { return this.#spurts.some((s) => s.precedence >= Math.max(ALERT, this.least) && !s.again && this.#isDue(s)); }

  /**
   * Selects the spurt to play among those of at least minPrecedence, and schedules its frames.
   * @param {number} minPrecedence
   */
  step(minPrecedence) {
    const now = performance.now();
    for (const s of this.#spurts) {
      // The user may have played the spurt's voice note in the chat meanwhile.
      if (!s.again && heardOf(s.user, s.id) === ALL) s.played = ALL;
      if (s.played >= s.frames.length && s.whenHeard.length > 0) {
        noteHeard(s.user, s.id, ALL);
        s.whenHeard.splice(0).forEach((callback) => callback());
      }
    }
    this.#spurts = this.#spurts.filter((s) => now - s.news < KEPT_MS || (s.again && this.#isDue(s)));
    while (Date.now() - (this.history.at(-1)?.at ?? Infinity) >= REPLAY_MS) {
      this.history.pop();
      changed('nets');
    }
    const rank = (/** @type {Spurt} */ s) => (s.precedence >= ALERT && !s.again ? 2 * s.precedence : 2 * Number(s.again === true)) + Number(s === this.playing);
    const [next] = this.#spurts.filter((s) => s.precedence >= Math.max(minPrecedence, this.least) && this.#isDue(s)).sort((a, b) => rank(b) - rank(a));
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
    this.#extraLead /= 2;
    if (!spurt.again) this.history = [{ spurt, at: Date.now() }, ...this.history.filter((x) => x.spurt !== spurt)].slice(0, MAX_REPLAYS);
    changed('nets');
  }

  #feed() {
    const run = this.#run;
    for (; run && run.fed < Math.min(run.spurt.frames.length, run.spurt.played + DECODE_AHEAD); run.fed++) {
      const samples = run.decoder.decode(run.spurt.frames[run.fed]);
      if (!samples) { // undecodable: not confirmed as heard, so its voice note stays in the chat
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
      if (run.begun) this.#extraLead = Math.min(this.#extraLead + FRAME_S, MAX_EXTRA_LEAD_S);
      const buffered = Math.max(0, spurt.frames.length - spurt.played - MAX_PACKET_FRAMES) * FRAME_S; // beyond one packet
      run.at = Math.max(run.at, context.currentTime + Math.max(MIN_LEAD_S, spurt.live ? spurt.lead + this.#extraLead - buffered : 0));
      run.at = Math.round(run.at * RATE) / RATE; // align to a sample, so that frames join without a click
      run.begun = true;
    }
    const source = new AudioBufferSourceNode(context, { buffer });
    source.connect(sound.outputOf(spurt.user));
    source.onended = () => {
      run.sources.delete(source);
      countPlayedFrame(spurt);
      go();
    };
    source.start(run.at);
    run.at += buffer.duration;
    run.sources.set(source, run.at);
  }

  #stop() {
    if (!this.#run) return;
    for (const [source, end] of this.#run.sources) {
      // Count the frames that have finished, because a busy page receives their 'ended' events
      // late.
      if (end <= source.context.currentTime) countPlayedFrame(this.#run.spurt);
      source.onended = null;
      source.stop();
    }
    this.#run.decoder.close();
    this.#run = null;
    changed('nets', 'heard');
  }
}

/** Advances all players. Channels play simultaneously, but during an alert everything else waits. */
export function go() {
  const minPrecedence = [...players].some((p) => p.alerting) ? ALERT : 0;
  for (const p of players) p.step(minPrecedence);
}

/**
 * Pauses playback while the user transmits, so that the microphone does not pick it up. Only alerts
 * on the channel `speaking`, where the user transmits, still play. Passing null resumes playback.
 * @param {Player | null} speaking
 */
export function hush(speaking) {
  for (const p of players) p.least = !speaking ? 0 : p === speaking ? ALERT : Infinity;
  go();
}
