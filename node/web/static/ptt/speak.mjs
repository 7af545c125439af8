// @ts-check
// A Turn is one press of the talk button. The audio is encoded, and is encrypted and sent live
// while this page has the floor (the right to speak). The audio is always recorded too: unless
// every member confirms having heard it, the recording is sent to the group as a voice note.
import { touched } from '../lib/idle.mjs';
import { changed, state } from '../model.mjs';
import * as outbox from '../keep/outbox.mjs';
import { FRAME_S } from '../voice/nets.mjs';
import { noteOf } from '../voice/note.mjs';
import { stopPlaying } from '../voice/play.mjs';
import { PRECEDENCES } from '../ui/parts.mjs';
import { Audience } from './audience.mjs';
import { hex, placeOf } from './net.mjs';
import * as ogg from './ogg.mjs';
import { Encoder } from './opus.mjs';
import { hush } from './player.mjs';
import * as sound from './sound.mjs';

// Recording continues this long after the button is released, because users let go before the last
// syllable, and a gloved finger can slip off briefly.
const TAIL_MS = 180;
const ANSWER_MS = 1500;
const CONFIRM_TIMEOUT_MS = 10000; // a listener may have other transmissions to play first
const MIN_FRAMES = 7; // fewer frames are an accidental press
const SAVE_EVERY = 50; // frames

/**
 * Turns that have not ended. They may still become voice notes.
 * @type {Set<Turn>}
 */
const undecided = new Set();

/** Sends all undecided turns as voice notes, because the page is about to lock. */
export const settleAll = () => undecided.forEach((turn) => turn.cutOff());
// A page that is being left can store no more bytes. The next one offers the last saved recording.
addEventListener('pagehide', () => undecided.forEach((turn) => turn.releaseFloor()));
addEventListener('pageshow', () => undecided.forEach((turn) => turn.leaveHeld()));

export class Turn {
  id = hex(crypto.getRandomValues(new Uint8Array(8)));
  /**
   * The turn's state. In 'opening' it waits for the microphone, and in 'asking' for the floor. In
   * 'live' it transmits, and in 'note' it only records. In 'waiting' it waits for the listeners'
   * confirmations. The final states are 'heard', 'noted' (sent as a voice note), 'nothing' and
   * 'failed'.
   * @type {'opening' | 'asking' | 'live' | 'note' | 'waiting' | 'heard' | 'noted' | 'nothing' | 'failed'}
   */
  state = 'opening';
  /**
   * Why the turn is not live: 'busy', 'lost', 'slow' or 'away'. In the state 'failed', the error's name.
   */
  why = '';
  held = true;
  /** Recording ended while the user spoke: the microphone or encoder failed, or the time was up. */
  interrupted = false;
  /** The voice note is sent. The turn may still wait for confirmations. */
  noted = false;
  /**
   * The members who have not confirmed a turn that was live to its end. It is set when the wait ends.
   * @type {import('./net.mjs').Member[]}
   */
  missed = [];
  /** Every other member has confirmed. An archive gets the voice note even so. */
  heardByAll = false;
  /** @type {Uint8Array[]} */
  frames = [];
  #sent = 0; // frames
  #packets = 0;
  #framesPerPacket = 1;
  /** @type {Promise<unknown>} */
  #sending = Promise.resolve();
  #audience;
  #outboxId = '';
  #savedFrames = 0;
  #tailTimer = 0;
  #timer = 0;
  /** @type {(() => void) | null} */
  #stopCapture = null;

  /** @param {import('./net.mjs').Net} net @param {number} precedence */
  constructor(net, precedence) {
    this.net = net;
    this.precedence = precedence;
    this.#audience = new Audience(net);
    undecided.add(this);
    this.#open().catch((e) => {
      this.why = e.name;
      if (undecided.has(this)) sound.tone('busy');
      this.#done('failed');
    });
  }

  /** Whether the turn is using the microphone. */
  get speaking() { return this.state === 'opening' || this.#stopCapture !== null; }

  /** Whether the turn is recording, holds the floor or is asking for it. */
  get busy() { return this.speaking || this.state === 'asking' || this.state === 'live'; }

  async #open() {
    const stop = await sound.capture((samples) => this.#onFrame(encoder.encode(samples)), () => this.#interrupt());
    if (this.state !== 'opening') {
      stop();
      return;
    }
    const encoder = new Encoder();
    this.#stopCapture = () => {
      stop();
      encoder.close();
    };
    this.#setState('asking');
    stopPlaying();
    hush(this.net.player);
    this.net.spoken.set(this.id, (e) => this.#onEvent(e));
    this.net.say({ type: 'press', spurt: this.id, precedence: this.precedence });
    this.#timer = setTimeout(() => this.#onEvent({ type: 'away' }), this.net.connected ? ANSWER_MS : 0);
  }

  /** Call when the talk button is released. */
  release() {
    if (!this.held) return;
    this.held = false;
    if (this.state === 'opening') this.#done('nothing');
    else this.#tailTimer = setTimeout(() => this.#finish(), TAIL_MS);
  }

  /** Call when the button is pressed again within TAIL_MS of its release. */
  hold() {
    this.held = true;
    clearTimeout(this.#tailTimer);
  }

  releaseFloor() {
    if (this.state === 'asking' || this.state === 'live') this.net.say({ type: 'release' });
    if (this.state === 'live') this.net.keys?.release();
  }

  /** Ends the turn of a page that was frozen. Another page may have sent or discarded a saved recording. */
  leaveHeld() {
    if (!this.#outboxId) {
      this.#endAsVoiceNote();
      return;
    }
    outbox.hide(this.#outboxId, false);
    this.#done('noted');
  }

  /** Ends the turn at once and sends it as a voice note. */
  cutOff() {
    this.releaseFloor();
    this.#endAsVoiceNote();
  }

  /** @param {Turn['state']} next */
  #setState(next) {
    this.state = next;
    clearTimeout(this.#timer);
    changed('nets');
  }

  /** Ends the turn with what was recorded, and warns the speaker with a tone. */
  #interrupt() {
    this.interrupted = true;
    sound.tone('busy');
    this.#finish();
  }

  /** @param {Uint8Array | null} frame */
  #onFrame(frame) {
    if (!frame) {
      this.#interrupt();
      return;
    }
    this.frames.push(frame);
    touched();
    this.#send(this.#framesPerPacket);
    if (this.frames.length === ogg.MOST_FRAMES) this.#interrupt();
    else if (this.frames.length % SAVE_EVERY === 0) this.#saveToOutbox();
  }

  /**
   * Sends packets as long as at least minFrames frames are waiting.
   * @param {number} minFrames
   */
  #send(minFrames) {
    const { keys } = this.net;
    while (keys && this.state === 'live' && this.frames.length - this.#sent >= minFrames) {
      const part = this.frames.slice(this.#sent, this.#sent + this.#framesPerPacket);
      const metadata = placeOf(this.id, this.precedence, this.#packets);
      this.#packets++;
      this.#sent += part.length;
      this.#sending = this.#sending.then(async () => {
        const packet = await keys.seal(Uint8Array.from(part.flatMap((f) => [...f])), { metadata });
        if (this.state === 'live') this.net.say(packet);
      }).catch(() => this.#onEvent({ type: 'away' }));
    }
  }

  /** @param {{type: string, reason?: string, bundle?: number, users?: string[]}} e */
  #onEvent(e) {
    if (e.type === 'granted') {
      this.#framesPerPacket = e.bundle ?? 1;
      if (this.state !== 'asking') return;
      this.#setState('live');
      this.#sending = this.net.keys?.hold().catch(() => {}) ?? this.#sending;
      sound.tone('go');
      this.#send(this.#framesPerPacket);
    } else if (this.state === 'waiting') {
      this.#audience.confirm(e.users ?? []);
      this.#reviewConfirmations();
    } else if (e.type !== 'people' && (this.state === 'asking' || this.state === 'live')) {
      if (e.type === 'away') this.net.say({ type: 'release' });
      if (this.state === 'live') this.net.keys?.release();
      this.why = e.reason ?? e.type;
      this.#setState('note');
      sound.tone('busy');
    }
  }

  /** Sends the voice note as soon as somebody needs it, and ends the turn when no confirmation is due. */
  #reviewConfirmations() {
    if (this.#audience.needsNote()) this.#sendVoiceNote();
    if (this.#audience.mayConfirm()) return;
    if (this.noted || this.#audience.needsNote()) this.#endAsVoiceNote();
    else this.#done('heard');
  }

  #freeMicrophone() {
    if (!this.#stopCapture) return false;
    this.#stopCapture();
    this.#stopCapture = null;
    this.held = false;
    clearTimeout(this.#tailTimer);
    hush(null);
    changed('nets');
    return true;
  }

  async #finish() {
    if (!this.#freeMicrophone()) return;
    this.#send(1);
    await this.#sending;
    if (!undecided.has(this)) return;
    const whole = this.state === 'live';
    if (this.state !== 'note') this.net.say({ type: 'release', whole });
    if (!whole) {
      this.#endAsVoiceNote();
      return;
    }
    this.net.keys?.release();
    // A compliance archive receives only messages, not live audio. So if there is an archive, a
    // voice note is always sent.
    if (state.archive?.readers?.length > 0) {
      this.#sendVoiceNote();
    } else if (this.#audience.unconfirmed().length === 0) {
      this.#done('nothing'); // nobody else is in the group
      return;
    } else if (!this.#audience.needsNote()) {
      this.#saveToOutbox();
    }
    this.#setState('waiting');
    this.#timer = setTimeout(() => this.#endAsVoiceNote(), CONFIRM_TIMEOUT_MS);
    this.#reviewConfirmations();
  }

  /**
   * Stores the recording so far in the outbox, where it survives a reload. By default the entry is
   * held and hidden.
   * @param {object} [how]
   */
  #saveToOutbox(how = { held: 'voice', hidden: true }) {
    if (this.frames.length < MIN_FRAMES) return;
    const file = noteOf(ogg.write(this.frames), 'audio/ogg', this.frames.length * FRAME_S, this.id);
    const options = { precedence: this.precedence > 0 ? PRECEDENCES[this.precedence].toLowerCase() : undefined };
    this.#outboxId = outbox.addFile(this.net.to, file, { options, ...how, replaces: this.#outboxId });
    this.#savedFrames = this.frames.length;
  }

  #sendVoiceNote() {
    if (this.noted) return;
    if (this.#outboxId && this.#savedFrames === this.frames.length) {
      outbox.release(this.#outboxId);
      outbox.hide(this.#outboxId, false);
    } else {
      this.#saveToOutbox({});
    }
    this.noted = this.#outboxId !== '';
    changed('nets');
  }

  #endAsVoiceNote() {
    this.#sendVoiceNote();
    this.#done(this.noted ? 'noted' : 'nothing');
  }

  #recordOutcome() {
    this.missed = this.#audience.unconfirmed();
    this.heardByAll = this.missed.length === 0 && this.net.members.length > 1;
    this.net.missed.record(this.missed, performance.now());
  }

  /** @param {Turn['state']} end */
  #done(end) {
    if (!undecided.delete(this)) return;
    this.#freeMicrophone();
    if (this.state === 'waiting' && end !== 'nothing') this.#recordOutcome();
    if (end !== 'noted') outbox.remove(this.#outboxId);
    this.net.spoken.delete(this.id);
    this.frames = [];
    this.#setState(end);
  }
}
