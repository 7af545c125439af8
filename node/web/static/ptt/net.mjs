// @ts-check
// A page's place on one net: its socket to the node, the keys, and who is there.
import * as api from '../lib/api.mjs';
import { now } from '../lib/i18n.mjs';
import { changed, conversationIn, state } from '../model.mjs';
import { GroupKeys } from '../call/group.mjs';
import { fetched } from '../keep/fetched.mjs';
import { ALL, heardOf } from '../voice/nets.mjs';
import { spurtOf } from '../voice/note.mjs';
import { PRECEDENCES, precedenceOf } from '../ui/parts.mjs';
import * as ogg from './ogg.mjs';
import { Player } from './player.mjs';

const FIRST_PAUSE_MS = 250;
const LAST_PAUSE_MS = 4000;
const SILENCE_MS = 15000; // three of the node's beats
const KEY_WAIT_MS = 10000;
const OLD_KEYS_MS = 90000; // a spurt that is repaired late still opens
const FRESH_MS = 10 * 60e3; // an older voice note would pass for news: it waits in the chat
const MOST_NOTE_BYTES = 64 << 10;
/** @type {Record<number, string>} why the node has closed the socket */
const REFUSALS = { 4000: 'invalid', 4001: 'locked', 4002: 'outside', 4003: 'policy', 4004: 'full' };

/** @typedef {{user: string, name: string, speaks: boolean, barred?: boolean}} Member */
/** @typedef {{page: string, user: string, key: string}} Listener */
/** @typedef {{spurt: import('./player.mjs').Spurt, page: string, next: number, opened: number, broken: boolean, turn: Promise<void>}} Incoming */

const toText = (/** @type {Uint8Array} */ b) => btoa(String.fromCharCode(...b));
const toBytes = (/** @type {string} */ s) => Uint8Array.from(atob(s), (c) => c.charCodeAt(0));
export const hex = (/** @type {Uint8Array} */ b) => Array.from(b, (v) => v.toString(16).padStart(2, '0')).join('');

/** What a packet is sealed with, so that no node can move it. @param {string} spurt @param {number} precedence @param {number} seq */
export const placeOf = (spurt, precedence, seq) => new TextEncoder().encode(`${spurt} ${precedence} ${seq}`);

export class Net {
  player = new Player();
  /** @type {Member[]} */
  members = [];
  /** @type {Listener[]} */
  listeners = [];
  /** @type {{user?: string, precedence?: number}} who has the floor */
  floor = {};
  connected = false;
  refusal = '';
  /** @type {Map<string, (event: any) => void>} who waits for events of own spurts */
  spoken = new Map();
  /** @type {GroupKeys | null} */
  keys = null;
  /** @type {WebSocket | null} */
  #socket = null;
  /** @type {Map<string, Incoming>} */
  #incoming = new Map();
  /** @type {Set<string>} */
  #notes = new Set();
  #pause = FIRST_PAUSE_MS;
  #timer = 0;
  #closed = false;

  /** @param {string} to the group @param {string} user */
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
    this.#drop();
    this.player.close();
    this.keys?.close();
  }

  /** Sends an order or a packet, if the node is there. @param {object | Uint8Array<ArrayBuffer>} what */
  say(what) {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(what instanceof Uint8Array ? what : JSON.stringify(what));
  }

  /** Connects now, unless that is done. */
  connect() {
    const { keys } = this;
    if (this.#closed || this.#socket || !keys) return;
    const socket = new WebSocket(`${location.origin.replace(/^http/, 'ws')}/v1/rooms/${encodeURIComponent(this.to)}/net`);
    this.#socket = socket;
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => this.say({ type: 'listen', user: this.user, key: toText(keys.key) });
    socket.onclose = (e) => this.#lost(REFUSALS[e.code] ?? '');
    socket.onmessage = (e) => {
      this.#expect();
      if (typeof e.data === 'string') this.#event(JSON.parse(e.data), keys);
      else this.#packet(new Uint8Array(e.data), keys);
    };
    this.#expect();
  }

  #expect() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#lost(''), SILENCE_MS);
  }

  #drop() {
    clearTimeout(this.#timer);
    if (this.#socket) Object.assign(this.#socket, { onopen: null, onclose: null, onmessage: null }).close();
    Object.assign(this, { connected: false, listeners: [], floor: {} });
    this.#socket = null;
    for (const tell of this.spoken.values()) tell({ type: 'away' });
  }

  /** @param {string} refusal */
  #lost(refusal) {
    this.#drop();
    this.refusal = refusal;
    if (!refusal) this.#timer = setTimeout(() => this.connect(), this.#pause);
    this.#pause = Math.min(2 * this.#pause, LAST_PAUSE_MS);
    changed('nets');
  }

  /** @param {any} e @param {GroupKeys} keys */
  #event(e, keys) {
    switch (e.type) {
      case 'people':
        Object.assign(this, { members: e.members, listeners: e.listeners, connected: true, refusal: '' });
        keys.members(this.listeners.map((l) => ({ id: l.page, user: l.user, key: toBytes(l.key), speaks: this.member(l.user)?.speaks })));
        this.#pause = FIRST_PAUSE_MS;
        for (const tell of this.spoken.values()) tell(e);
        break;
      case 'floor': this.floor = e; break;
      case 'beat': this.say(e); return;
      case 'box': keys.receive(e.page, toBytes(e.box)); return;
      case 'start': this.#start(e); return;
      case 'end': this.#end(e); return;
      default: this.spoken.get(e.spurt)?.(e);
    }
    changed('nets');
  }

  member(/** @type {string} */ user) { return this.members.find((m) => m.user === user); }

  listens(/** @type {string} */ user) { return this.listeners.some((l) => l.user === user); }

  /** @param {{spurt: string, page: string, user: string, precedence?: number, lead_ms: number}} e */
  #start(e) {
    if (e.user === this.user) return; // at another device
    const spurt = this.player.spurt(e.user, e.spurt, e.precedence ?? 0);
    Object.assign(spurt, { live: !spurt.noted, lead: e.lead_ms / 1000 });
    const known = this.#incoming.get(e.spurt); // on a new socket it comes from its start again
    const from = known?.spurt === spurt ? known : { spurt, page: e.page, next: 0, opened: 0, broken: false, turn: Promise.resolve() };
    from.next = 0;
    from.turn = from.turn.then(() => { from.broken = false; });
    this.#incoming.set(e.spurt, from);
    for (const old of [...this.#incoming.keys()].slice(0, -64)) this.#incoming.delete(old);
  }

  /** @param {Uint8Array} message @param {GroupKeys} keys */
  #packet(message, keys) {
    const from = this.#incoming.get(hex(message.subarray(0, 8)));
    if (!from) return;
    const { spurt } = from;
    const seq = from.next++;
    from.turn = from.turn.then(async () => {
      if (from.broken || seq < from.opened || !spurt.live) return;
      const plain = await keys.open(from.page, message.subarray(8), { metadata: placeOf(spurt.id, spurt.precedence, seq), waitMs: KEY_WAIT_MS }).catch(() => null);
      from.broken = !plain || plain.length % ogg.FRAME_BYTES !== 0; // the rest comes as a voice note
      if (!plain || from.broken || !spurt.live) return;
      from.opened++;
      for (let at = 0; at < plain.length; at += ogg.FRAME_BYTES) spurt.frames.push(plain.subarray(at, at + ogg.FRAME_BYTES));
      this.player.grown(spurt);
    });
  }

  /** @param {{spurt: string, whole?: boolean}} e */
  #end(e) {
    const from = this.#incoming.get(e.spurt);
    this.#incoming.delete(e.spurt);
    from?.turn.then(() => {
      if (e.whole && !from.broken) from.spurt.whenHeard.push(() => this.say({ type: 'heard', spurt: e.spurt }));
      from.spurt.live = false;
      this.player.grown(from.spurt);
    });
  }

  /** Plays what a voice note has beyond what was heard live. @param {import('../model/state.mjs').Message} m */
  async takeNote(m) {
    const id = m.type === 'file' && m.file?.complete && m.file.size <= MOST_NOTE_BYTES && spurtOf(m.file.name);
    if (!id || m.from.id === this.user || m.burn_s || this.refusal || this.#notes.has(m.id)) return;
    this.#notes = new Set([...this.#notes, m.id].slice(-256));
    const read = () => { api.read(m.id).catch(() => {}); }; // it then stays unread
    if (heardOf(m.from.id, id) === ALL) {
      read();
      return;
    }
    if (now() - Date.parse(m.sent) > FRESH_MS) return;
    const frames = await fetched(m).then(async (blob) => ogg.read(new Uint8Array(await blob.arrayBuffer())), () => { this.#notes.delete(m.id); });
    if (!frames || this.#closed) return;
    const spurt = this.player.spurt(m.from.id, id, PRECEDENCES.indexOf(precedenceOf(m)));
    spurt.frames.splice(0, Infinity, ...frames);
    Object.assign(spurt, { live: false, noted: true });
    spurt.whenHeard.push(read);
    this.player.grown(spurt);
  }

  /** Looks for voice notes that came while the page was cut off from its node. */
  async catchUp() {
    const row = conversationIn(this.to);
    const page = row && state.me && await api.messages(row.id, '', 30).catch(() => null);
    const unread = (page?.messages ?? []).filter((/** @type {any} */ m) => m.unread);
    for (const m of unread.sort((/** @type {any} */ a, /** @type {any} */ b) => Date.parse(a.sent) - Date.parse(b.sent))) await this.takeNote(m);
  }
}
