// @ts-check
// One press: the microphone's sound is encoded, sealed and sent while the page has the
// floor, and kept whatever happens. Unless all say that they have heard it, it goes to
// the group as a voice note.
import { touched } from '../lib/idle.mjs';
import { changed, state } from '../model.mjs';
import * as outbox from '../keep/outbox.mjs';
import { FRAME_S } from '../voice/nets.mjs';
import { noteOf } from '../voice/note.mjs';
import { stopPlaying } from '../voice/play.mjs';
import { PRECEDENCES } from '../ui/parts.mjs';
import { hex, placeOf } from './net.mjs';
import * as ogg from './ogg.mjs';
import { Encoder } from './opus.mjs';
import { hush } from './player.mjs';
import * as sound from './sound.mjs';

const TAIL_MS = 180; // a finger is quicker than the last syllable, and a glove bounces
const ANSWER_MS = 1500;
const HEARD_MS = 10000; // a listener may have other words to hear first
const LEAST_FRAMES = 7; // fewer are a slip of the finger
const KEEP_EVERY = 50; // frames

/** @type {Set<Turn>} those whose voice note is not decided yet */
const undecided = new Set();

/** Sends what is undecided: the page is about to lock or close. */
export const settleAll = () => undecided.forEach((turn) => turn.cutOff());
addEventListener('pagehide', settleAll);

export class Turn {
  id = hex(crypto.getRandomValues(new Uint8Array(8)));
  /**
   * opening: the microphone; asking: for the floor; live; note: recording only; waiting: for
   * who has heard. The ends are heard, noted, nothing and failed.
   * @type {'opening' | 'asking' | 'live' | 'note' | 'waiting' | 'heard' | 'noted' | 'nothing' | 'failed'}
   */
  state = 'opening';
  /** Why it is no longer live: busy, lost or away; after failed, the name of the error. */
  why = '';
  held = true;
  /** Recording ended while the user spoke: the microphone or encoder failed, or the time was up. */
  interrupted = false;
  /** @type {Uint8Array[]} */
  frames = [];
  #sent = 0; // frames
  #packets = 0;
  #bundle = 1;
  /** @type {Promise<unknown>} */
  #sending = Promise.resolve();
  /** @type {Set<string>} */
  #heard = new Set();
  #entry = ''; // of the outbox
  #kept = 0; // frames in it
  #tail = 0;
  #timer = 0;
  /** @type {(() => void) | null} */
  #stopCapture = null;

  /** @param {import('./net.mjs').Net} net @param {number} precedence */
  constructor(net, precedence) {
    this.net = net;
    this.precedence = precedence;
    undecided.add(this);
    this.#open().catch((e) => {
      this.why = e.name;
      if (undecided.has(this)) sound.tone('busy');
      this.#done('failed');
    });
  }

  /** Whether the microphone is taken. */
  get speaking() { return this.state === 'opening' || this.#stopCapture !== null; }

  /** Whether it has the floor, or is about to free it. */
  get busy() { return this.speaking || this.state === 'asking' || this.state === 'live'; }

  async #open() {
    const stop = await sound.capture((samples) => this.#frame(encoder.encode(samples)), () => this.#interrupt());
    if (this.state !== 'opening') {
      stop();
      return;
    }
    const encoder = new Encoder();
    this.#stopCapture = () => {
      stop();
      encoder.close();
    };
    this.#set('asking');
    stopPlaying();
    hush(this.net.player);
    this.net.spoken.set(this.id, (e) => this.#event(e));
    this.net.say({ type: 'press', spurt: this.id, precedence: this.precedence });
    this.#timer = setTimeout(() => this.#event({ type: 'away' }), this.net.connected ? ANSWER_MS : 0);
  }

  /** The key is let go. */
  release() {
    if (!this.held) return;
    this.held = false;
    if (this.state === 'opening') this.#done('nothing');
    else this.#tail = setTimeout(() => this.#finish(), TAIL_MS);
  }

  /** The key is down again before the tail is over. */
  hold() {
    this.held = true;
    clearTimeout(this.#tail);
  }

  /** Ends it at once, as a voice note. */
  cutOff() {
    if (this.state === 'asking' || this.state === 'live') this.net.say({ type: 'release' });
    if (this.state === 'live') this.net.keys?.release();
    this.#note();
  }

  /** @param {Turn['state']} next */
  #set(next) {
    this.state = next;
    clearTimeout(this.#timer);
    changed('nets');
  }

  /** Sends what was recorded, and tells the speaker that the rest was not. */
  #interrupt() {
    this.interrupted = true;
    sound.tone('busy');
    this.#finish();
  }

  /** @param {Uint8Array | null} frame */
  #frame(frame) {
    if (!frame) {
      this.#interrupt();
      return;
    }
    this.frames.push(frame);
    touched();
    this.#send(this.#bundle);
    if (this.frames.length === ogg.MOST_FRAMES) this.#interrupt();
    else if (this.frames.length % KEEP_EVERY === 0) this.#keep();
  }

  /** Sends packets while so many frames wait. @param {number} least */
  #send(least) {
    const { keys } = this.net;
    while (keys && this.state === 'live' && this.frames.length - this.#sent >= least) {
      const part = this.frames.slice(this.#sent, this.#sent + this.#bundle);
      const metadata = placeOf(this.id, this.precedence, this.#packets++);
      this.#sent += part.length;
      this.#sending = this.#sending.then(async () => {
        const packet = await keys.seal(Uint8Array.from(part.flatMap((f) => [...f])), { metadata });
        if (this.state === 'live') this.net.say(packet);
      }).catch(() => this.#event({ type: 'away' }));
    }
  }

  /** @param {{type: string, bundle?: number, users?: string[]}} e */
  #event(e) {
    if (e.type === 'granted') {
      this.#bundle = e.bundle ?? 1;
      if (this.state !== 'asking') return;
      this.#set('live');
      this.#sending = this.net.keys?.hold().catch(() => {}) ?? this.#sending;
      sound.tone('go');
      this.#send(this.#bundle);
    } else if (this.state === 'waiting') {
      e.users?.forEach((user) => this.#heard.add(user));
      if (this.#all((user) => this.#heard.has(user))) this.#done('heard');
      else if (!this.#all((user) => this.#heard.has(user) || this.net.listens(user))) this.#note();
    } else if (e.type !== 'people' && (this.state === 'asking' || this.state === 'live')) {
      if (e.type === 'away') this.net.say({ type: 'release' });
      if (this.state === 'live') this.net.keys?.release();
      this.why = e.type;
      this.#set('note');
      sound.tone('busy');
    }
  }

  /** @param {(user: string) => boolean} holds of every other member */
  #all(holds) { return this.net.members.every((m) => m.user === this.net.user || holds(m.user)); }

  #freeMicrophone() {
    if (!this.#stopCapture) return false;
    this.#stopCapture();
    this.#stopCapture = null;
    this.held = false;
    clearTimeout(this.#tail);
    hush(null);
    changed('nets');
    return true;
  }

  async #finish() {
    if (!this.#freeMicrophone()) return;
    this.#send(1);
    await this.#sending;
    if (!undecided.has(this)) return;
    // An archive gets messages only.
    const whole = this.state === 'live' && this.#all((user) => this.net.listens(user)) && !(state.archive?.readers?.length > 0);
    if (this.state !== 'note') this.net.say({ type: 'release', whole });
    if (this.state === 'live') this.net.keys?.release();
    if (!whole) {
      this.#note();
    } else if (this.#all(() => false)) {
      this.#done('nothing'); // nobody else is in the group
    } else {
      this.#set('waiting');
      this.#keep();
      this.#timer = setTimeout(() => this.#note(), HEARD_MS);
    }
  }

  /** Puts the words so far where a reload finds them. @param {object} [how] */
  #keep(how = { held: 'voice', hidden: true }) {
    if (this.frames.length < LEAST_FRAMES) return;
    const file = noteOf(ogg.write(this.frames), 'audio/ogg', this.frames.length * FRAME_S, this.id);
    const options = { precedence: this.precedence > 0 ? PRECEDENCES[this.precedence].toLowerCase() : undefined };
    this.#entry = outbox.addFile(this.net.to, file, { options, ...how, replaces: this.#entry });
    this.#kept = this.frames.length;
  }

  #note() {
    if (this.#entry && this.#kept === this.frames.length) {
      outbox.release(this.#entry);
      outbox.hide(this.#entry, false);
    } else {
      this.#keep({});
    }
    this.#done(this.#entry ? 'noted' : 'nothing');
  }

  /** @param {Turn['state']} end */
  #done(end) {
    if (!undecided.delete(this)) return;
    this.#freeMicrophone();
    if (end !== 'noted') outbox.remove(this.#entry);
    this.net.spoken.delete(this.id);
    this.frames = [];
    this.#set(end);
  }
}
