// @ts-check
// This page's seat in a conference: what the node tells of the others, what it is
// told, and the worker and the connection that follow from it. It shows nothing.
import { call } from '../lib/api.mjs';
import { Microphone } from '../voice/microphone.mjs';
import { cameras, captureVideo, nextCamera } from './camera.mjs';
import { Connection } from './connection.mjs';
import { fromText, toText } from './keys.mjs';

const AGAIN_MS = 500;
const LOST_MS = 60000; // of questions that fail
// Speech can outlive a change of address, while requests hang on the old one.
const NEWS_MS = 10000; // the node answers within 8 s
const KEY_MS = 1000; // for the news that bring a key which was asked for
const POST_MS = 2500;
const CROWD = 8; // who joins so many comes in muted

/**
 * @typedef {{muted?: boolean, hand?: boolean, camera?: boolean, screen?: boolean}} Doing
 * @typedef {Doing & {seat: number, id: string, name: string, key: string, speaks: boolean, moderator?: boolean, hushed?: boolean, away?: boolean}} Person
 * @typedef {{id: string, in: string, from: {id: string, name?: string}, sent: string, call: {id: string, status: string, began: string, broadcast?: boolean, video?: boolean}}} Invitation the message that lets one join
 */

export class Seat {
  /** @type {Map<number, Person>} */
  people = new Map();
  number = -1;
  speaks = false;
  listeners = 0;
  thin = false;
  noVideo = false;
  muted = false;
  hand = false;
  /** Why it is over, as the node says it, or 'unsealed' or 'old'. */
  over = '';
  /** @type {Connection | null} */
  connection = null;
  /** @type {MediaDeviceInfo[]} known once one has been opened */
  cameras = [];
  /** @type {Microphone} */
  microphone = new Microphone(() => {
    const { track } = this.microphone;
    if (this.connection?.tracks.microphone !== track) this.connection?.send('microphone', track);
    this.#tell();
  });
  #worker = new Worker(new URL('./groupworker.mjs', import.meta.url), { type: 'module' });
  #code = { of: 0, asked: 0, digits: '' };
  #speakers = 1; // counts their changes
  #tcp = false;
  #hidden = false;
  #round = 0;
  #poll = new AbortController();
  #told = '';
  #telling = false;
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
      this.#worker.onmessage = ({ data }) => (data.key ? resolve(data.key) : this.#worked(data));
    });
    this.#key = key;
  }

  /** @returns {Person | undefined} */
  get self() { return this.people.get(this.number); }

  get #path() { return `/conferences/${this.invitation.call.id}/seats`; }

  /** @param {string} method @param {string} path @param {unknown} [body] @param {AbortSignal} [signal] */
  #ask(method, path, body, signal) { return call(method, `${this.#path}/${this.number}${path}`, { body, signal }); }

  /** Gives up the question for news that is open now, unless it is answered in time. @param {number} ms */
  #expectNews(ms) {
    const poll = this.#poll;
    setTimeout(() => poll.abort(), ms);
  }

  /** Takes the seat, or takes it again with the same key. */
  async join() {
    const joined = await call('POST', this.#path, { body: { message: this.invitation.id, key: toText(await this.#key), muted: true } });
    Object.assign(this, { number: joined.seat, speaks: joined.speaks, noVideo: joined.no_video === true });
    if (this.over) {
      this.#ask('DELETE', '').catch(() => {});
      return;
    }
    this.#tcp = joined.tcp_only === true;
    this.#told = '';
    this.#worker.postMessage({ seated: { seat: joined.seat, context: fromText(joined.context), user: this.#user, speaks: joined.speaks } });
    this.connection ??= new Connection({
      worker: this.#worker, speaks: joined.speaks, exchange: async (sdp) => (await this.#ask('POST', '/media', { sdp })).sdp, changed: () => this.#connected(),
    });
    this.connection.again();
    this.#follow();
  }

  /** Asks for news until there is no seat. A newer round takes the place of this one, whose question may hang on an address that is gone. */
  async #follow() {
    const round = ++this.#round;
    this.#poll.abort();
    for (let after = 0, failing = Infinity; round === this.#round;) {
      try {
        this.#poll = new AbortController();
        this.#expectNews(NEWS_MS);
        const news = await this.#ask('GET', `?after=${after}`, undefined, this.#poll.signal);
        if (round !== this.#round) return;
        [after, failing] = [news.n, Infinity];
        if (news.over === 'lost') await this.join();
        else if (news.over) this.end(news.over);
        else this.#take(news);
      } catch (/** @type {any} */ e) {
        if (round !== this.#round) return;
        failing = Math.min(failing, performance.now()); // not since the last answer: the page may have slept
        if (e.status === 404) await this.join().catch((again) => again.status && this.end('lost'));
        else if (performance.now() - failing > LOST_MS || e.status === 401) this.end('lost');
        await new Promise((resolve) => { setTimeout(resolve, AGAIN_MS); });
      }
    }
  }

  /** @param {any} news */
  #take(news) {
    const first = this.people.size === 0;
    const seats = (/** @type {(p: Person) => boolean} */ which) => [...this.people.values()].filter(which).map((p) => p.id + p.key).sort().join();
    const before = [seats(() => true), seats((p) => p.speaks)];
    if (news.whole) this.people.clear();
    for (const seat of news.gone ?? []) this.people.delete(seat);
    for (const p of news.people ?? []) this.people.set(p.seat, p);
    if (before[0] !== seats(() => true)) this.#worker.postMessage({ members: [...this.people.values()].map((p) => ({ id: String(p.seat), user: p.id, key: fromText(p.key), speaks: p.speaks })) });
    if (before[1] !== seats((p) => p.speaks)) this.#speakers++;
    if (news.boxes) this.#worker.postMessage({ boxes: news.boxes.map((/** @type {any} */ b) => ({ from: String(b.seat), box: fromText(b.data) })) });
    Object.assign(this, { listeners: news.listeners ?? 0, thin: news.thin === true, noVideo: news.no_video === true });
    if (this.#tcp !== (news.tcp_only === true)) {
      this.#tcp = !this.#tcp;
      this.connection?.again();
    }
    if (this.noVideo) for (const source of /** @type {const} */ (['camera', 'screen'])) this.connection?.send(source, null);
    if (this.self?.hushed || (first && this.people.size - this.listeners > CROWD)) this.muted = true; // and stays so when the moderator lets go
    this.#tell();
  }

  /** @param {any} data */
  #worked(data) {
    if (data.report) this.connection?.counted(data.report, data.asked);
    if (data.posts) this.#post(data.posts);
    if (data.code) {
      Object.assign(this.#code, { of: data.of, digits: data.code });
      this.#changed();
    }
  }

  /** @param {import('./group.mjs').Post[]} posts */
  #post(posts) {
    const boxes = posts.map((p) => ({ seat: Number(p.to), data: toText(p.box) }));
    this.#ask('POST', '/boxes', { boxes }, AbortSignal.timeout(POST_MS)).catch(() => {}); // who lacks a key asks
    if (posts.some((p) => p.box.length === 1)) this.#expectNews(KEY_MS);
  }

  #connected() {
    const stage = this.connection?.stage ?? '';
    if (stage === 'unsealed' || stage === 'old') this.leave(stage);
    if (stage !== this.#stage && !this.over) {
      if (this.#stage === 'again' && stage === 'connected') this.#follow();
      this.#told = '';
      this.#stage = stage;
      this.#tell();
    }
    this.#changed();
  }

  /** Tells the node and the connection what this page does now. */
  async #tell() {
    const tracks = this.connection?.tracks ?? {};
    const muted = this.muted || !tracks.microphone;
    this.connection?.silence(muted);
    this.#changed();
    const now = { muted, hand: this.hand, camera: Boolean(tracks.camera), screen: Boolean(tracks.screen), hidden: this.#hidden };
    if (this.#telling || this.over || this.number < 0 || JSON.stringify(now) === this.#told) return;
    this.#telling = true;
    this.#told = JSON.stringify(now);
    await this.#ask('PUT', '', now).catch(() => new Promise((resolve) => {
      this.#told = '';
      setTimeout(resolve, AGAIN_MS);
    }));
    this.#telling = false;
    this.#tell();
  }

  /** The digits to read aloud; empty while they are made. */
  get code() {
    if (this.#code.asked !== this.#speakers) this.#worker.postMessage({ code: this.#code.asked = this.#speakers });
    return this.#code.of === this.#speakers ? this.#code.digits : '';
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
        this.#tell();
      });
      if (this.connection && !this.noVideo) this.connection.send(source, track);
      else track.stop();
      cameras().then((all) => { this.cameras = all; this.#changed(); });
    }
    this.#tell();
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
    this.#tell();
  }

  /** While nobody looks, the node sends no pictures. @param {boolean} hidden */
  hide(hidden) {
    this.#hidden = hidden;
    this.#tell();
  }

  /** @param {'mute' | 'unmute' | 'remove' | 'end'} verb @param {string} [user] */
  order(verb, user) { return this.#ask('POST', '/orders', { verb, user }); }

  /** @param {string} to */
  invite(to) { return this.#ask('POST', '/invitations', { to }); }

  leave(why = 'left') {
    if (!this.over && this.number >= 0) call('DELETE', `${this.#path}/${this.number}`, { last: true, quiet: true }).catch(() => {}); // it ends by its own time
    this.end(why);
  }

  /** @param {string} why */
  end(why) {
    if (this.over) return;
    this.over = why;
    this.#round++;
    this.connection?.close();
    this.microphone.close();
    this.#worker.terminate();
    this.#changed();
  }
}
