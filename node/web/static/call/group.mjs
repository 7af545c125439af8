// @ts-check
// The keys of many pages that speak to each other, over any transport.
// media/DESIGN.md says what holds and what does not.
//
// Each page has a key pair for as long as it takes part. Whoever speaks draws a
// key and hands it to every other page in a box, under the secret of the two.
// For somebody who joins, the key takes a one-way step, which the others follow
// without a word. When somebody leaves, a new one is drawn. A page that is
// silent hands out nothing.
import { Opener, Refused, Sealer, parseHeader } from './sframe.mjs';

/** Bytes of a box with a key. A box that asks for one has a single byte. */
export const BOX = 52;
/** Pages that one page has keys with. */
export const MAX_MEMBERS = 1024;

const STEPS = 256; // of one drawn key
const DRAWN = 8; // keys that a frame's header tells apart
const WORN = 1n << 15n; // frames of one step and lane: whoever was not sent any for long stays within SFrame's jump
const IDLE_MS = 2000; // without a frame for so long, a page is silent
const STEP_MS = 200; // between two steps, so that many who join share one
const PACE_MS = 20; // for each member, between two drawn keys: 21 kb/s of boxes at most
const ASK_MS = 1000; // between two questions to one page, and two answers
const MAX_HELD = 4; // drawn keys that a late joiner is handed
const STRETCH = 1 << 16; // rounds of PBKDF2 in the code

const CURVE = { name: 'ECDH', namedCurve: 'P-256' };
const NONE = new Uint8Array(0);

/**
 * @typedef {Uint8Array<ArrayBuffer>} Bytes
 * @typedef {{id: string, user: string, key: Bytes, speaks?: boolean}} Member a page as the own node vouches for it; speaks: false for one that only listens
 * @typedef {{to: string, box: Bytes}} Post
 * @typedef {{at: number, raw: Bytes, told: Set<Peer>, sealers: Map<number, Promise<any>>}} OwnKey at: drawn * STEPS + step; told: who was handed this drawn key
 * @typedef {{raw: Bytes, lanes: Map<number, Promise<Opener>>, until: number}} TheirKey
 * @typedef {Member & {pair?: Promise<CryptoKey[]>, keys: Map<number, TheirKey>, floor: number, newest: number, swept: number, asked: number, answered: number, turn: Promise<unknown>, waiting: Set<() => void>}} Peer
 */

const utf8 = (/** @type {string} */ s) => new TextEncoder().encode(s);
const hex = (/** @type {Bytes} */ b) => Array.from(b, (v) => v.toString(16).padStart(2, '0')).join('');
const label = (/** @type {string} */ name, /** @type {unknown[]} */ ...parts) => utf8(`outrider/v1/${name}\0${JSON.stringify(parts)}`);
const named = (/** @type {{user: string, key: Bytes}} */ m) => `${hex(m.key)} ${m.user}`;
const drawnOf = (/** @type {number} */ at) => Math.floor(at / STEPS);
const kidOf = (/** @type {number} */ at) => BigInt((at % STEPS) * DRAWN + (drawnOf(at) % DRAWN));
const forHKDF = (/** @type {BufferSource} */ raw) => crypto.subtle.importKey('raw', raw, 'HKDF', false, ['deriveBits', 'deriveKey']);

/** @param {Bytes} raw @param {Bytes} info */
async function derive(raw, info) {
  return new Uint8Array(await crypto.subtle.deriveBits({ name: 'HKDF', hash: 'SHA-512', salt: NONE, info }, await forHKDF(raw), 256));
}

const stepped = (/** @type {Bytes} */ raw) => derive(raw, label('group-step'));
const laneOf = async (/** @type {Bytes} */ raw, /** @type {number} */ lane) => forHKDF(await derive(raw, label('group-lane', lane)));

/** The nonce of a box is the place of its key: the same nonce seals the same key again, and nothing else. @param {number} at */
function nonce(at) {
  const iv = new Uint8Array(12);
  new DataView(iv.buffer).setUint32(0, at);
  return iv;
}

/** A page's key pair. Its private half cannot be read out. */
export async function newPair() {
  const pair = await crypto.subtle.generateKey(CURVE, false, ['deriveKey']);
  return { secret: pair.privateKey, key: new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey)) };
}

/**
 * @typedef {object} Options
 * @property {Bytes} context names the call or net, the same in all pages; a secret in it is mixed into every box's key
 * @property {string} user the own user's id, as the others' nodes tell it
 * @property {(posts: Post[]) => unknown} send carries boxes to pages; it may lose, repeat and reorder them
 * @property {boolean} [speaks] false: this page only listens
 * @property {number} [switchMs] how long a page that is speaking lets its new key travel before it uses it
 * @property {number} [keepMs] how long frames of a key open once a newer one is in use
 * @property {() => number} [clock] milliseconds
 */

export class GroupKeys {
  /** @type {Map<string, Peer>} by id: who is in */
  #peers = new Map();
  /** @type {Map<string, Peer>} by key and user: also who was, so that nothing of theirs is taken twice after a return */
  #known = new Map();
  /** @type {Set<Peer>} */
  #asking = new Set();
  /** @type {OwnKey | null} */
  #own = null;
  /** @type {OwnKey | null} on its way, not in use yet */
  #next = null;
  /** @type {OwnKey[] | null} */
  #held = null;
  /** @type {Promise<unknown>} */
  #turn = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #last = { sealed: -Infinity, drawn: -Infinity, step: -Infinity };
  #drawn = 0;
  #switchAt = 0;
  #unsettled = true;
  #worn = false;
  #closed = false;
  #private;
  #o;

  /** With a new key pair. @param {Options} options */
  static async make(options) {
    const { secret, key } = await newPair();
    return new GroupKeys(secret, key, options);
  }

  /** @param {CryptoKey} secret @param {Bytes} key @param {Options} options */
  constructor(secret, key, options) {
    this.#private = secret;
    this.#o = { speaks: true, switchMs: 500, keepMs: 5000, clock: () => performance.now(), ...options };
    /** The public key, 65 bytes, for the own node to vouch for. */
    this.key = key;
    this.user = options.user;
  }

  /** Says who is in now. This page may be among them. @param {Member[]} list */
  members(list) {
    if (list.length > MAX_MEMBERS) throw new RangeError(`group: more than ${MAX_MEMBERS} pages`);
    const self = named(this);
    this.#peers = new Map();
    for (const m of list) {
      const name = named(m);
      if (name === self) continue;
      const peer = this.#known.get(name) ?? { ...m, keys: new Map(), floor: 0, newest: -1, swept: 0, asked: -Infinity, answered: -Infinity, turn: Promise.resolve(), waiting: new Set() };
      this.#known.delete(name); // the longest absent come first
      this.#known.set(name, Object.assign(peer, { id: m.id, speaks: m.speaks !== false }));
      this.#peers.set(m.id, peer);
    }
    for (const name of [...this.#known.keys()].slice(0, -2 * MAX_MEMBERS)) this.#known.delete(name);
    this.#unsettled = true;
    if (this.#speaking()) this.prepare();
  }

  /** Hands out the own key now, as seal would: for who is about to speak. */
  prepare() {
    return this.#inTurn(() => this.#settle());
  }

  /** From now until release, whoever joins can open all that is sealed from now on, and nothing earlier. */
  hold() {
    return this.#inTurn(async () => {
      this.#held = null;
      if (this.#own?.sealers.size) await this.#step();
      await this.#settle();
      this.#held = this.#current();
    });
  }

  release() {
    return this.#inTurn(async () => { this.#held = null; });
  }

  /**
   * Seals a frame: 17 to 22 bytes more. Each lane (speech, a layer of a picture) counts for itself.
   * @param {Uint8Array} frame @param {{lane?: number, metadata?: Bytes}} [how] metadata is not sent, and must be the same at open
   * @returns {Promise<Bytes>}
   */
  async seal(frame, { lane = 0, metadata = NONE } = {}) {
    if (!this.#own || (this.#unsettled && this.#idle())) await this.prepare();
    this.#switch();
    const own = this.#own;
    if (!own) throw new Error('group: this page does not speak');
    this.#last.sealed = this.#o.clock();
    if (!own.sealers.has(lane)) own.sealers.set(lane, laneOf(own.raw, lane).then((base) => Sealer.from(base, kidOf(own.at))));
    const sealer = await own.sealers.get(lane);
    if (sealer.next === WORN) {
      this.#worn = true;
      this.prepare();
    }
    return sealer.seal(frame, metadata);
  }

  /**
   * Opens a frame of the page from, or rejects with Refused. A key that is missing is asked for.
   * @param {string} from @param {Uint8Array} frame @param {{lane?: number, metadata?: Bytes, waitMs?: number}} [how] waitMs: for a key that is on its way
   * @returns {Promise<Bytes>}
   */
  async open(from, frame, { lane = 0, metadata = NONE, waitMs = 0 } = {}) {
    const peer = this.#peers.get(from);
    if (!peer?.speaks) throw new Refused('unknown_key');
    for (const until = performance.now() + waitMs; ;) {
      const had = peer.keys.size;
      const opening = peer.turn.then(() => this.#open(peer, frame, lane, metadata));
      peer.turn = opening.catch(() => {});
      try {
        return await opening;
      } catch (e) {
        const code = e instanceof Refused ? e.code : '';
        if (code === 'unknown_key' || code === 'forged') this.#ask(peer); // forged: it may be a later key of the same number
        const left = until - performance.now();
        if (code !== 'unknown_key' || left <= 0 || this.#closed) throw e;
        if (peer.keys.size === had) await news(peer, Math.min(left, ASK_MS));
      }
    }
  }

  /** Takes a box that the page from has sent. What is none changes nothing. @param {string} from @param {Bytes} box */
  async receive(from, box) {
    const peer = this.#peers.get(from);
    if (peer && box.length === 1) await this.#answer(peer);
    if (!peer?.speaks || box.length !== BOX) return;
    const at = new DataView(box.buffer, box.byteOffset).getUint32(0);
    let raw;
    try {
      raw = new Uint8Array(await crypto.subtle.decrypt({ name: 'AES-GCM', iv: nonce(at) }, (await this.#pair(peer))[1], box.subarray(4)));
    } catch {
      return;
    }
    if (at < peer.floor || peer.keys.has(at)) return;
    peer.keys.set(at, { raw, lanes: new Map(), until: Infinity });
    forget(peer, (drawnOf(at) - DRAWN + 1) * STEPS);
    for (const wake of peer.waiting) wake();
  }

  /** Twenty-five digits, the same in all pages that have the same speakers with the same keys. It is slow on purpose. */
  async code() {
    const speakers = [...this.#peers.values(), { ...this, speaks: this.#o.speaks }].filter((m) => m.speaks).map(named).sort();
    const all = await crypto.subtle.importKey('raw', label('group-code', ...speakers), 'PBKDF2', false, ['deriveBits']);
    const bits = await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt: this.#o.context, iterations: STRETCH }, all, 256);
    return String(BigInt(`0x${hex(new Uint8Array(bits))}`) % 10n ** 25n).padStart(25, '0').replace(/(.{5})(?!$)/g, '$1 ');
  }

  /** Forgets all keys. */
  close() {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#own = this.#next = this.#held = null;
    this.#peers.clear();
    this.#known.clear();
  }

  // ---- the own key -----------------------------------------------------------

  #idle() { return this.#o.clock() - this.#last.sealed > IDLE_MS; }

  #speaking() { return this.#held !== null || !this.#idle(); }

  #current() { return [this.#own, this.#next].filter((k) => k !== null); }

  /** @param {() => Promise<void>} work */
  #inTurn(work) {
    const done = this.#turn.then(() => (this.#closed || !this.#o.speaks ? undefined : work()));
    this.#turn = done.catch(() => {});
    return done;
  }

  #switch() {
    if (this.#next && (this.#o.clock() >= this.#switchAt || this.#idle())) [this.#own, this.#next] = [this.#next, null];
  }

  /** Brings the own key in line with who is in, or sets a time at which it will be. */
  async #settle() {
    this.#switch();
    const now = this.#o.clock();
    const peers = this.#peers;
    const idle = this.#idle();
    const newest = this.#next ?? this.#own;
    let again = Infinity;
    if (!newest || newest.at % STEPS >= STEPS - 2 || [...newest.told].some((p) => peers.get(p.id) !== p)) {
      const due = this.#last.drawn + Math.max(this.#o.switchMs, peers.size * PACE_MS);
      if (idle || now >= due) this.#draw(idle);
      else again = due;
    }
    const lacks = (/** @type {OwnKey} */ k) => [...peers.values()].filter((p) => !k.told.has(p));
    let waits = false;
    if (this.#own && (this.#worn || (this.#own.sealers.size > 0 && !this.#held && lacks(this.#own).length > 0))) {
      waits = (!idle && now < this.#last.step + STEP_MS) || !await this.#step();
      if (waits) again = Math.min(again, now + STEP_MS);
    }
    const asking = [...this.#asking].filter((p) => peers.get(p.id) === p);
    this.#asking.clear();
    const boxes = (this.#held ?? this.#current()).flatMap((k) => {
      const to = new Set([...(waits && k === this.#own ? [] : lacks(k)), ...asking.filter((p) => k.told.has(p))]);
      return [...to].map((p) => this.#box(k, p));
    });
    this.#post((await Promise.all(boxes)).filter((b) => b !== null));
    this.#unsettled = peers !== this.#peers || again < Infinity;
    clearTimeout(this.#timer);
    if (again < Infinity && !this.#closed) this.#timer = setTimeout(() => { if (this.#speaking()) this.prepare(); }, again - this.#o.clock());
  }

  /** @param {boolean} atOnce */
  #draw(atOnce) {
    const key = { at: this.#drawn++ * STEPS, raw: crypto.getRandomValues(new Uint8Array(32)), told: new Set(), sealers: new Map() };
    this.#last.drawn = this.#o.clock();
    this.#switchAt = this.#last.drawn + this.#o.switchMs;
    [this.#own, this.#next] = atOnce ? [key, null] : [this.#next ?? this.#own, key];
    this.#held &&= [...this.#held, key].slice(-MAX_HELD);
  }

  /** Takes the key in use one step on; false when it has no step left. */
  async #step() {
    const own = this.#own;
    if (!own || own.at % STEPS === STEPS - 1) return false;
    const raw = await stepped(own.raw);
    if (this.#own === own) this.#own = { at: own.at + 1, raw, told: own.told, sealers: new Map() };
    this.#last.step = this.#o.clock();
    this.#worn = false;
    return true;
  }

  /** @param {OwnKey} k @param {Peer} peer @returns {Promise<Post | null>} null: its public key is none */
  async #box(k, peer) {
    k.told.add(peer);
    try {
      const iv = nonce(k.at);
      const box = new Uint8Array(BOX);
      box.set(iv.subarray(0, 4));
      box.set(new Uint8Array(await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, (await this.#pair(peer))[0], k.raw)), 4);
      return { to: peer.id, box };
    } catch {
      return null;
    }
  }

  /** The keys of the boxes to a page and from it. They name both users, so that nobody gains by showing another's public key. @param {Peer} peer */
  #pair(peer) {
    peer.pair ??= (async () => {
      const theirs = await crypto.subtle.importKey('raw', peer.key, CURVE, false, []);
      const shared = await crypto.subtle.deriveKey({ name: 'ECDH', public: theirs }, this.#private, { name: 'HKDF' }, false, ['deriveKey']);
      const ends = [named(this), named(peer)];
      return Promise.all([ends, ends.toReversed()].map((way) => crypto.subtle.deriveKey(
        { name: 'HKDF', hash: 'SHA-512', salt: this.#o.context, info: label('group-box', ...way) }, shared, { name: 'AES-GCM', length: 256 }, false, ['encrypt', 'decrypt'])));
    })();
    return peer.pair;
  }

  /** @param {Post[]} posts */
  #post(posts) {
    if (posts.length === 0 || this.#closed) return;
    (async () => this.#o.send(posts))().catch(() => {}); // what is lost is asked for
  }

  /** @param {Peer} peer */
  async #answer(peer) {
    const now = this.#o.clock();
    if (!this.#own || now - peer.answered < ASK_MS / 2) return;
    peer.answered = now;
    this.#asking.add(peer);
    await this.prepare();
  }

  // ---- the others' keys ------------------------------------------------------

  /** @param {Peer} peer */
  #ask(peer) {
    const now = this.#o.clock();
    if (now - peer.asked < ASK_MS) return;
    peer.asked = now;
    this.#post([{ to: peer.id, box: new Uint8Array(1) }]);
  }

  /** @param {Peer} peer @param {Uint8Array} frame @param {number} lane @param {Bytes} metadata */
  async #open(peer, frame, lane, metadata) {
    const { kid } = parseHeader(frame);
    if (kid >= STEPS * DRAWN) throw new Refused('malformed');
    const now = this.#o.clock();
    if (now - peer.swept >= 250) {
      peer.swept = now;
      for (const [at, k] of peer.keys) if (k.until <= now) forget(peer, at + 1);
    }
    const { at, key } = await keyFor(peer, Number(kid));
    if (!key.lanes.has(lane)) {
      key.lanes.set(lane, laneOf(key.raw, lane).then(async (base) => {
        const opener = new Opener();
        await opener.add(kid, base);
        return opener;
      }));
    }
    const plain = await (await /** @type {Promise<Opener>} */ (key.lanes.get(lane))).open(frame, metadata);
    if (at > peer.newest) {
      peer.newest = at;
      for (const [older, k] of peer.keys) if (older < at) k.until = Math.min(k.until, now + this.#o.keepMs);
    }
    return plain;
  }
}

/** The key that a frame's header names, stepped to from the nearest one before it. @param {Peer} peer @param {number} kid */
async function keyFor(peer, kid) {
  const step = Math.floor(kid / DRAWN);
  let at = -1;
  for (const known of peer.keys.keys()) if (drawnOf(known) % DRAWN === kid % DRAWN && known % STEPS <= step) at = Math.max(at, known);
  let key = peer.keys.get(at);
  if (!key) throw new Refused('unknown_key');
  while (at % STEPS < step) {
    /** @type {TheirKey} */
    const next = { raw: await stepped(key.raw), lanes: new Map(), until: drawnOf(at) < drawnOf(peer.newest) ? key.until : Infinity };
    key = peer.keys.get(++at) ?? next; // a box may have brought it meanwhile
    if (at < peer.floor) throw new Refused('unknown_key');
    peer.keys.set(at, key);
  }
  return { at, key };
}

/** Drops a page's keys before floor, for good. @param {Peer} peer @param {number} floor */
function forget(peer, floor) {
  peer.floor = Math.max(peer.floor, floor);
  for (const at of peer.keys.keys()) if (at < peer.floor) peer.keys.delete(at);
}

/** Waits for a page's next key, ms at most. @param {Peer} peer @param {number} ms @returns {Promise<void>} */
function news(peer, ms) {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      peer.waiting.delete(wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    peer.waiting.add(wake);
  });
}
