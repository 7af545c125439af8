// @ts-check
// A Net is this page's connection to one group's push-to-talk channel: the WebSocket to the node,
// the group keys, the members and listeners, and the incoming audio. A spurt is one transmission,
// from press to release.
import * as api from '../lib/api.mjs';
import { now } from '../lib/i18n.mjs';
import { changed, conversationIn, state } from '../model.mjs';
import { GroupKeys } from '../call/group.mjs';
import { fetched } from '../keep/fetched.mjs';
import { ALL, heardOf } from '../voice/nets.mjs';
import { spurtOf } from '../voice/note.mjs';
import { PRECEDENCES, precedenceOf } from '../ui/parts.mjs';
import { Missed } from './missed.mjs';
import * as ogg from './ogg.mjs';
import { Player } from './player.mjs';

const MIN_RETRY_MS = 250;
const MAX_RETRY_MS = 4000;
const SILENCE_MS = 15000; // three of the node's heartbeats
const KEY_WAIT_MS = 10000;
const OLD_KEYS_MS = 90000; // so that a spurt that is repaired late still decrypts
// An older voice note could be mistaken for live speech, so it only appears in the chat.
const MAX_NOTE_AGE_MS = 10 * 60e3;
const MAX_NOTE_BYTES = 64 << 10;
/**
 * Refusal reasons by WebSocket close code.
 * @type {Record<number, string>}
 */
const REFUSALS = { 4000: 'invalid', 4001: 'locked', 4002: 'outside', 4003: 'policy', 4004: 'full' };

/** @typedef {{user: string, name: string, speaks: boolean, barred?: boolean}} Member */
/** @typedef {{page: string, user: string, key: string}} Listener */
/** @typedef {{spurt: import('./player.mjs').Spurt, page: string, next: number, opened: number, broken: boolean, turn: Promise<void>}} Incoming */

const toText = (/** @type {Uint8Array} */ b) => btoa(String.fromCharCode(...b));
const toBytes = (/** @type {string} */ s) => Uint8Array.from(atob(s), (c) => c.charCodeAt(0));
export const hex = (/** @type {Uint8Array} */ b) => Array.from(b, (v) => v.toString(16).padStart(2, '0')).join('');

/**
 * Returns the associated data that is authenticated with an encrypted audio packet. It prevents a
 * node from moving the packet to another spurt, precedence or sequence number.
 * @param {string} spurt @param {number} precedence @param {number} seq
 */
export const placeOf = (spurt, precedence, seq) => new TextEncoder().encode(`${spurt} ${precedence} ${seq}`);

export class Net {
  player = new Player();
  missed = new Missed();
  /** @type {Member[]} */
  members = [];
  /** @type {Listener[]} */
  listeners = [];
  /**
   * The current speaker.
   * @type {{user?: string, precedence?: number}}
   */
  floor = {};
  connected = false;
  refusal = '';
  /**
   * Event handlers for this page's own spurts, by spurt ID.
   * @type {Map<string, (event: any) => void>}
   */
  spoken = new Map();
  /** @type {GroupKeys | null} */
  keys = null;
  /** @type {WebSocket | null} */
  #socket = null;
  /** @type {Map<string, Incoming>} */
  #incoming = new Map();
  /** @type {Set<string>} */
  #seenNotes = new Set();
  #retryDelay = MIN_RETRY_MS;
  #timer = 0;
  #closed = false;

  /** @param {string} to the group's address @param {string} user */
  constructor(to, user) {
    this.to = to;
    this.user = user;
    GroupKeys.make({
      context: new TextEncoder().encode(`net ${to}`), user, keepMs: OLD_KEYS_MS,
      send: (posts) => this.say({ type: 'boxes', boxes: posts.map((p) => ({ to: p.to, box: toText(p.box) })) }),
    }).then((keys) => {
      this.keys = keys;
      this.connect();
    });
  }

  close() {
    this.#closed = true;
    this.#disconnect();
    this.player.close();
    this.keys?.close();
  }

  /**
   * Sends a JSON command or an audio packet, if the socket is open.
   * @param {object | Uint8Array<ArrayBuffer>} payload
   */
  say(payload) {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(payload instanceof Uint8Array ? payload : JSON.stringify(payload));
  }

  /** Opens the socket, unless there is one. */
  connect() {
    const { keys } = this;
    if (this.#closed || this.#socket || !keys) return;
    const socket = new WebSocket(`${location.origin.replace(/^http/, 'ws')}/v1/rooms/${encodeURIComponent(this.to)}/net`);
    this.#socket = socket;
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => this.say({ type: 'listen', user: this.user, key: toText(keys.key) });
    socket.onclose = (e) => this.#onSocketLost(REFUSALS[e.code] ?? '');
    socket.onmessage = (e) => {
      this.#resetSilenceTimer();
      if (typeof e.data === 'string') this.#onEvent(JSON.parse(e.data), keys);
      else this.#onPacket(new Uint8Array(e.data), keys);
    };
    this.#resetSilenceTimer();
  }

  #resetSilenceTimer() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#onSocketLost(''), SILENCE_MS);
  }

  #disconnect() {
    clearTimeout(this.#timer);
    if (this.#socket) Object.assign(this.#socket, { onopen: null, onclose: null, onmessage: null }).close();
    Object.assign(this, { connected: false, listeners: [], floor: {} });
    this.#socket = null;
    for (const handler of this.spoken.values()) handler({ type: 'away' });
  }

  /** @param {string} refusal */
  #onSocketLost(refusal) {
    this.#disconnect();
    this.refusal = refusal;
    if (!refusal) this.#timer = setTimeout(() => this.connect(), this.#retryDelay);
    this.#retryDelay = Math.min(2 * this.#retryDelay, MAX_RETRY_MS);
    changed('nets');
  }

  /** @param {any} e @param {GroupKeys} keys */
  #onEvent(e, keys) {
    switch (e.type) {
      case 'people':
        Object.assign(this, { members: e.members, listeners: e.listeners, connected: true, refusal: '' });
        keys.members(this.listeners.map((l) => ({ id: l.page, user: l.user, key: toBytes(l.key), speaks: this.member(l.user)?.speaks })));
        this.#retryDelay = MIN_RETRY_MS;
        for (const handler of this.spoken.values()) handler(e);
        break;
      case 'floor': this.floor = e; break;
      case 'beat': this.say(e); return;
      case 'box': keys.receive(e.page, toBytes(e.box)); return;
      case 'start': this.#onSpurtStart(e); return;
      case 'end': this.#onSpurtEnd(e); return;
      default: this.spoken.get(e.spurt)?.(e);
    }
    changed('nets');
  }

  member(/** @type {string} */ user) { return this.members.find((m) => m.user === user); }

  listens(/** @type {string} */ user) { return this.listeners.some((l) => l.user === user); }

  /** @param {{spurt: string, page: string, user: string, precedence?: number, lead_ms: number}} e */
  #onSpurtStart(e) {
    if (e.user === this.user) return; // the user is speaking on another device
    const spurt = this.player.spurt(e.user, e.spurt, e.precedence ?? 0);
    Object.assign(spurt, { live: !spurt.noted, lead: e.lead_ms / 1000 });
    const known = this.#incoming.get(e.spurt); // a new socket repeats the spurt from its start
    const incoming = known?.spurt === spurt ? known : { spurt, page: e.page, next: 0, opened: 0, broken: false, turn: Promise.resolve() };
    incoming.next = 0;
    incoming.turn = incoming.turn.then(() => { incoming.broken = false; });
    this.#incoming.set(e.spurt, incoming);
    for (const old of [...this.#incoming.keys()].slice(0, -64)) this.#incoming.delete(old);
  }

  /** @param {Uint8Array} message @param {GroupKeys} keys */
  #onPacket(message, keys) {
    const incoming = this.#incoming.get(hex(message.subarray(0, 8)));
    if (!incoming) return;
    const { spurt } = incoming;
    const seq = incoming.next;
    incoming.next++;
    incoming.turn = incoming.turn.then(async () => {
      if (incoming.broken || seq < incoming.opened || !spurt.live) return;
      const plain = await keys.open(incoming.page, message.subarray(8), { metadata: placeOf(spurt.id, spurt.precedence, seq), waitMs: KEY_WAIT_MS }).catch(() => null);
      incoming.broken = !plain || plain.length % ogg.FRAME_BYTES !== 0; // the rest comes as a voice note
      if (!plain || incoming.broken || !spurt.live) return;
      incoming.opened++;
      for (let at = 0; at < plain.length; at += ogg.FRAME_BYTES) spurt.frames.push(plain.subarray(at, at + ogg.FRAME_BYTES));
      this.player.grown(spurt);
    });
  }

  /** @param {{spurt: string, whole?: boolean}} e */
  #onSpurtEnd(e) {
    const incoming = this.#incoming.get(e.spurt);
    this.#incoming.delete(e.spurt);
    incoming?.turn.then(() => {
      if (e.whole && !incoming.broken) incoming.spurt.whenHeard.push(() => this.say({ type: 'heard', spurt: e.spurt }));
      incoming.spurt.live = false;
      this.player.grown(incoming.spurt);
    });
  }

  /**
   * Plays the part of a spurt's voice note that was not heard live.
   * @param {import('../model/state.mjs').Message} m
   */
  async takeNote(m) {
    const id = m.type === 'file' && m.file?.complete && m.file.size <= MAX_NOTE_BYTES && spurtOf(m.file.name);
    if (!id || m.from.id === this.user || m.burn_s || this.refusal || this.#seenNotes.has(m.id)) return;
    this.#seenNotes = new Set([...this.#seenNotes, m.id].slice(-256));
    const markRead = () => { api.read(m.id).catch(() => {}); }; // on failure, it stays unread
    if (heardOf(m.from.id, id) === ALL) {
      markRead();
      return;
    }
    if (m.may_be_old || now() - Date.parse(m.sent) > MAX_NOTE_AGE_MS) return;
    const frames = await fetched(m).then(async (blob) => ogg.read(new Uint8Array(await blob.arrayBuffer())), () => { this.#seenNotes.delete(m.id); });
    if (!frames || this.#closed) return;
    const spurt = this.player.spurt(m.from.id, id, PRECEDENCES.indexOf(precedenceOf(m)));
    spurt.frames.splice(0, Infinity, ...frames);
    Object.assign(spurt, { live: false, noted: true });
    spurt.whenHeard.push(markRead);
    this.player.grown(spurt);
  }

  /** Plays the voice notes that arrived while the page was disconnected from its node. */
  async catchUp() {
    const row = conversationIn(this.to);
    const page = row && state.me && await api.messages(row.id, '', 30).catch(() => null);
    const unread = (page?.messages ?? []).filter((/** @type {any} */ m) => m.unread);
    for (const m of unread.sort((/** @type {any} */ a, /** @type {any} */ b) => Date.parse(a.sent) - Date.parse(b.sent))) await this.takeNote(m);
  }
}
