// @ts-check
// A Seat is this page's participation in a conference. It long-polls the node for the other
// participants, reports the local state, and owns the encryption worker and the WebRTC connection.
// It has no UI.
import { call } from '../lib/api.mjs';
import { Microphone } from '../voice/microphone.mjs';
import { cameras, captureVideo, nextCamera } from './camera.mjs';
import { Connection } from './connection.mjs';
import { fromText, toText } from './keys.mjs';

const RETRY_MS = 500;
const LOST_MS = 60000; // the seat is lost once requests have failed for this long
// Media can survive an address change while HTTP requests hang on the old address, so requests have
// timeouts.
const POLL_TIMEOUT_MS = 10000; // the node answers within 8 s
const KEY_POLL_TIMEOUT_MS = 1000; // for the poll that should deliver a requested key
const POST_TIMEOUT_MS = 2500;
const CROWD = 8; // with more speakers than this, a participant joins muted

/**
 * @typedef {{muted?: boolean, hand?: boolean, camera?: boolean, screen?: boolean}} Doing
 * @typedef {Doing & {seat: number, id: string, name: string, key: string, speaks: boolean, moderator?: boolean, hushed?: boolean, away?: boolean}} Person
 * @typedef {{id: string, in: string, from: {id: string, name?: string}, sent: string, call: {id: string, status: string, began: string, broadcast?: boolean, video?: boolean}}} Invitation the message that invites to a conference
 */

export class Seat {
  /** @type {Map<number, Person>} */
  people = new Map();
  // This participant's seat number, or -1 before joining.
  number = -1;
  speaks = false;
  listeners = 0;
  thin = false;
  noVideo = false;
  muted = false;
  hand = false;
  /** Why the seat ended: the node's reason, 'unsealed' or 'old'. Empty while it is active. */
  over = '';
  /** @type {Connection | null} */
  connection = null;
  /**
   * Known once a camera has been opened.
   * @type {MediaDeviceInfo[]}
   */
  cameras = [];
  /** @type {Microphone} */
  microphone = new Microphone(() => {
    const { track } = this.microphone;
    if (this.connection?.tracks.microphone !== track) this.connection?.send('microphone', track);
    this.#reportState();
  });
  #worker = new Worker(new URL('./groupworker.mjs', import.meta.url), { type: 'module' });
  // The verification code: its digits, the #speakersVersion that they belong to (`of`), and the
  // version that was last requested from the worker (`asked`).
  #code = { of: 0, asked: 0, digits: '' };
  #speakersVersion = 1; // incremented when the set of speakers changes
  #tcp = false;
  #hidden = false;
  #pollGeneration = 0;
  #poll = new AbortController();
  #reportedState = '';
  #reporting = false;
  #stage = '';
  #key;
  #user;
  #changed;

  /** @param {Invitation} invitation @param {string} user @param {() => void} changed */
  constructor(invitation, user, changed) {
    this.invitation = invitation;
    this.#user = user;
    this.#changed = changed;
    /** @type {Promise<Uint8Array>} */
    const key = new Promise((resolve, reject) => {
      this.#worker.onerror = () => reject(new Error('call: the worker did not start'));
      this.#worker.onmessage = ({ data }) => (data.key ? resolve(data.key) : this.#onWorkerMessage(data));
    });
    this.#key = key;
  }

  /** @returns {Person | undefined} */
  get self() { return this.people.get(this.number); }

  get #path() { return `/conferences/${this.invitation.call.id}/seats`; }

  /** @param {string} method @param {string} path @param {unknown} [body] @param {AbortSignal} [signal] */
  #request(method, path, body, signal) { return call(method, `${this.#path}/${this.number}${path}`, { body, signal }); }

  /**
   * Aborts the current poll unless it is answered within `ms` milliseconds.
   * @param {number} ms
   */
  #abortPollAfter(ms) {
    const poll = this.#poll;
    setTimeout(() => poll.abort(), ms);
  }

  /** Joins the conference, or rejoins it with the same public key. */
  async join() {
    const joined = await call('POST', this.#path, { body: { message: this.invitation.id, key: toText(await this.#key), muted: true } });
    Object.assign(this, { number: joined.seat, speaks: joined.speaks, noVideo: joined.no_video === true });
    if (this.over) {
      this.#request('DELETE', '').catch(() => {});
      return;
    }
    this.#tcp = joined.tcp_only === true;
    this.#reportedState = '';
    this.#worker.postMessage({ seated: { seat: joined.seat, context: fromText(joined.context), user: this.#user, speaks: joined.speaks } });
    this.connection ??= new Connection({
      worker: this.#worker, speaks: joined.speaks, exchange: async (sdp) => (await this.#request('POST', '/media', { sdp })).sdp, changed: () => this.#onConnectionChange(),
    });
    this.connection.again();
    this.#pollUpdates();
  }

  /**
   * Long-polls the node until the seat ends. A later call supersedes this one, whose request may be
   * hanging on an old address.
   */
  async #pollUpdates() {
    this.#pollGeneration++;
    const round = this.#pollGeneration;
    this.#poll.abort();
    for (let after = 0, failingSince = Infinity; round === this.#pollGeneration;) {
      try {
        this.#poll = new AbortController();
        this.#abortPollAfter(POLL_TIMEOUT_MS);
        const update = await this.#request('GET', `?after=${after}`, undefined, this.#poll.signal);
        if (round !== this.#pollGeneration) return;
        after = update.n;
        failingSince = Infinity;
        if (update.over === 'lost') await this.join();
        else if (update.over) this.end(update.over);
        else this.#applyUpdate(update);
      } catch (/** @type {any} */ e) {
        if (round !== this.#pollGeneration) return;
        // Count from the first failure, not from the last answer: the page may have been suspended.
        failingSince = Math.min(failingSince, performance.now());
        if (e.status === 404) await this.join().catch((again) => again.status && this.end('lost'));
        else if (performance.now() - failingSince > LOST_MS || e.status === 401) this.end('lost');
        await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
      }
    }
  }

  /** @param {any} update */
  #applyUpdate(update) {
    const first = this.people.size === 0;
    const fingerprint = (/** @type {(p: Person) => boolean} */ which) => [...this.people.values()].filter(which).map((p) => p.id + p.key).sort().join();
    const before = [fingerprint(() => true), fingerprint((p) => p.speaks)];
    if (update.whole) this.people.clear();
    for (const seat of update.gone ?? []) this.people.delete(seat);
    for (const p of update.people ?? []) this.people.set(p.seat, p);
    if (before[0] !== fingerprint(() => true)) this.#worker.postMessage({ members: [...this.people.values()].map((p) => ({ id: String(p.seat), user: p.id, key: fromText(p.key), speaks: p.speaks })) });
    if (before[1] !== fingerprint((p) => p.speaks)) this.#speakersVersion++;
    if (update.boxes) this.#worker.postMessage({ boxes: update.boxes.map((/** @type {any} */ b) => ({ from: String(b.seat), box: fromText(b.data) })) });
    Object.assign(this, { listeners: update.listeners ?? 0, thin: update.thin === true, noVideo: update.no_video === true });
    if (this.#tcp !== (update.tcp_only === true)) {
      this.#tcp = !this.#tcp;
      this.connection?.again();
    }
    if (this.noVideo) for (const source of /** @type {const} */ (['camera', 'screen'])) this.connection?.send(source, null);
    // A moderator's mute (`hushed`) also sets the participant's own mute, which stays on after the
    // moderator lifts theirs.
    if (this.self?.hushed || (first && this.people.size - this.listeners > CROWD)) this.muted = true;
    this.#reportState();
  }

  /** @param {any} data */
  #onWorkerMessage(data) {
    if (data.report) this.connection?.counted(data.report, data.asked);
    if (data.posts) this.#postBoxes(data.posts);
    if (data.code) {
      Object.assign(this.#code, { of: data.of, digits: data.code });
      this.#changed();
    }
  }

  /**
   * Sends boxes (encrypted sender keys, or one-byte requests for a key) to other participants
   * through the node.
   * @param {import('./group.mjs').Post[]} posts
   */
  #postBoxes(posts) {
    const boxes = posts.map((p) => ({ seat: Number(p.to), data: toText(p.box) }));
    // A participant who misses a key requests it.
    this.#request('POST', '/boxes', { boxes }, AbortSignal.timeout(POST_TIMEOUT_MS)).catch(() => {});
    if (posts.some((p) => p.box.length === 1)) this.#abortPollAfter(KEY_POLL_TIMEOUT_MS);
  }

  #onConnectionChange() {
    const stage = this.connection?.stage ?? '';
    if (stage === 'unsealed' || stage === 'old') this.leave(stage);
    if (stage !== this.#stage && !this.over) {
      if (this.#stage === 'again' && stage === 'connected') this.#pollUpdates();
      this.#reportedState = '';
      this.#stage = stage;
      this.#reportState();
    }
    this.#changed();
  }

  /** Reports the local state (muted, hand, video) to the node and the connection. */
  async #reportState() {
    const tracks = this.connection?.tracks ?? {};
    const muted = this.muted || !tracks.microphone;
    this.connection?.silence(muted);
    this.#changed();
    const now = { muted, hand: this.hand, camera: Boolean(tracks.camera), screen: Boolean(tracks.screen), hidden: this.#hidden };
    if (this.#reporting || this.over || this.number < 0 || JSON.stringify(now) === this.#reportedState) return;
    this.#reporting = true;
    this.#reportedState = JSON.stringify(now);
    await this.#request('PUT', '', now).catch(() => new Promise((resolve) => {
      this.#reportedState = '';
      setTimeout(resolve, RETRY_MS);
    }));
    this.#reporting = false;
    this.#reportState();
  }

  /** The verification code to read aloud. It is empty while the worker computes it. */
  get code() {
    if (this.#code.asked !== this.#speakersVersion) {
      this.#code.asked = this.#speakersVersion;
      this.#worker.postMessage({ code: this.#speakersVersion });
    }
    return this.#code.of === this.#speakersVersion ? this.#code.digits : '';
  }

  /**
   * Turns a source on or off. Rejects when the browser or its user refuses it.
   * @param {import('./connection.mjs').Source} source
   * @param {boolean} on
   * @param {MediaTrackConstraints} [camera]
   */
  async use(source, on, camera) {
    if (source === 'microphone') {
      this.muted = !on;
      if (on && this.connection && !this.connection.tracks.microphone) await this.microphone.open();
    } else if (!on) {
      this.connection?.send(source, null);
    } else if (!this.connection?.tracks[source]) {
      const track = await captureVideo(source, camera);
      track.addEventListener('ended', () => {
        if (this.connection?.tracks[source] === track) this.connection.send(source, null);
        this.#reportState();
      });
      if (this.connection && !this.noVideo) this.connection.send(source, track);
      else track.stop();
      cameras().then((all) => { this.cameras = all; this.#changed(); });
    }
    this.#reportState();
  }

  async switchCamera() {
    const current = this.connection?.tracks.camera?.getSettings();
    if (!current) return;
    await this.use('camera', false); // phones open one camera at a time
    await this.use('camera', true, nextCamera(current, this.cameras));
  }

  /** @param {boolean} up */
  raise(up) {
    this.hand = up;
    this.#reportState();
  }

  /**
   * Sets whether video is hidden. While it is, the node sends none.
   * @param {boolean} hidden
   */
  hide(hidden) {
    this.#hidden = hidden;
    this.#reportState();
  }

  /**
   * Sends a moderator's command.
   * @param {'mute' | 'unmute' | 'remove' | 'end'} verb @param {string} [user]
   */
  order(verb, user) { return this.#request('POST', '/orders', { verb, user }); }

  /** @param {string} to */
  invite(to) { return this.#request('POST', '/invitations', { to }); }

  leave(why = 'left') {
    // If the request fails, the seat times out on the node.
    if (!this.over && this.number >= 0) call('DELETE', `${this.#path}/${this.number}`, { last: true, quiet: true }).catch(() => {});
    this.end(why);
  }

  /** @param {string} why */
  end(why) {
    if (this.over) return;
    this.over = why;
    this.#pollGeneration++;
    this.connection?.close();
    this.microphone.close();
    this.#worker.terminate();
    this.#changed();
  }
}
