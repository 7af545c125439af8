// @ts-check
// Sender keys for end-to-end encrypted conferences and push-to-talk, independent of the transport.
// media/DESIGN.md states the guarantees and their limits.
//
// Each participating page (a browser tab, also called a member) has an ECDH key pair for as long as
// it takes part. A speaker generates a random sender key and sends it to every other page in a
// "box": the key, encrypted under the two pages' shared secret. When a member joins, the sender key
// is ratcheted one step, which the existing members follow without any message. When a member
// leaves, a new key is generated, which starts a new generation. A silent page distributes no keys.
//
// A key's index, named `at` in the code, is generation * STEPS + step. A lane is one of a sender's
// streams. To seal a frame is to encrypt it, and to open it is to decrypt it.
import { Opener, Refused, Sealer, parseHeader } from './sframe.mjs';

/** The size in bytes of a box that holds a key. A one-byte box is a request for the key. */
export const BOX = 52;
/** The most pages in one group. */
export const MAX_MEMBERS = 1024;

const STEPS = 256; // ratchet steps per generated key
const GENERATIONS = 8; // key generations that a frame header can distinguish
// The most frames that one lane encrypts before the key is ratcheted. A receiver may get no frames
// for a long time, and this limit keeps the jump in its frame counter within what SFrame accepts.
const MAX_FRAMES_PER_STEP = 1n << 15n;
const IDLE_MS = 2000; // a page that seals no frame for this long is silent
const STEP_MS = 200; // minimum time between steps, so that a burst of joins shares one
const PACE_MS = 20; // Minimum time between generated keys, per member. It limits boxes to 21 kb/s.
const ASK_MS = 1000; // minimum time between key requests to one page
const MAX_HELD = 4; // key generations that a late joiner receives
const PBKDF2_ROUNDS = 1 << 16; // for the verification code

const CURVE = { name: 'ECDH', namedCurve: 'P-256' };
const NONE = new Uint8Array(0);

/**
 * @typedef {Uint8Array<ArrayBuffer>} Bytes
 * @typedef {{id: string, user: string, key: Bytes, speaks?: boolean}} Member a page, as the local node vouches for it; speaks is false for a listener
 * @typedef {{to: string, box: Bytes}} Post
 * @typedef {{at: number, raw: Bytes, told: Set<Peer>, sealers: Map<number, Promise<any>>}} OwnKey told: the peers that were sent this key generation
 * @typedef {{raw: Bytes, lanes: Map<number, Promise<Opener>>, until: number}} TheirKey
 * @typedef {Member & {pair?: Promise<CryptoKey[]>, keys: Map<number, TheirKey>, floor: number, newest: number, swept: number, asked: number, answered: number, turn: Promise<unknown>, waiting: Set<() => void>}} Peer
 */

const utf8 = (/** @type {string} */ s) => new TextEncoder().encode(s);
const hex = (/** @type {Bytes} */ b) => Array.from(b, (v) => v.toString(16).padStart(2, '0')).join('');
const label = (/** @type {string} */ name, /** @type {unknown[]} */ ...parts) => utf8(`outrider/v1/${name}\0${JSON.stringify(parts)}`);
const memberName = (/** @type {{user: string, key: Bytes}} */ m) => `${hex(m.key)} ${m.user}`;
const generationOf = (/** @type {number} */ at) => Math.floor(at / STEPS);
const kidOf = (/** @type {number} */ at) => BigInt((at % STEPS) * GENERATIONS + (generationOf(at) % GENERATIONS));
const forHKDF = (/** @type {BufferSource} */ raw) => crypto.subtle.importKey('raw', raw, 'HKDF', false, ['deriveBits', 'deriveKey']);

/** @param {Bytes} raw @param {Bytes} info */
async function derive(raw, info) {
  return new Uint8Array(await crypto.subtle.deriveBits({ name: 'HKDF', hash: 'SHA-512', salt: NONE, info }, await forHKDF(raw), 256));
}

const ratchet = (/** @type {Bytes} */ raw) => derive(raw, label('group-step'));
const laneKey = async (/** @type {Bytes} */ raw, /** @type {number} */ lane) => forHKDF(await derive(raw, label('group-lane', lane)));

/**
 * Returns a box's nonce, which is the key's index. A repeated nonce therefore only ever encrypts
 * the same key again.
 * @param {number} at
 */
function nonce(at) {
  const iv = new Uint8Array(12);
  new DataView(iv.buffer).setUint32(0, at);
  return iv;
}

/** Generates a page's key pair. The private key is not extractable. */
export async function newPair() {
  const pair = await crypto.subtle.generateKey(CURVE, false, ['deriveKey']);
  return { secret: pair.privateKey, key: new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey)) };
}

/**
 * @typedef {object} Options
 * @property {Bytes} context identifies the call or channel, the same in all pages; a secret in it is mixed into every box's key
 * @property {string} user the local user's ID, as the other members' nodes report it
 * @property {(posts: Post[]) => unknown} send carries boxes to pages; it may lose, repeat and reorder them
 * @property {boolean} [speaks] false: this page only listens
 * @property {number} [switchMs] how long a speaking page waits for a new key to arrive before using it
 * @property {number} [keepMs] how long an old key still decrypts once a newer one is in use
 * @property {() => number} [clock] milliseconds
 */

/** One page's sender key and the keys that it has received from the other members. */
export class GroupKeys {
  /**
   * The current members, by ID.
   * @type {Map<string, Peer>}
   */
  #peers = new Map();
  /**
   * Current and former members, by key and user. Keeping former members prevents replays after they
   * rejoin.
   * @type {Map<string, Peer>}
   */
  #everSeen = new Map();
  /** @type {Set<Peer>} */
  #requesters = new Set();
  /** @type {OwnKey | null} */
  #own = null;
  /**
   * A key that is being distributed and is not in use yet.
   * @type {OwnKey | null}
   */
  #next = null;
  /**
   * Between the calls of hold() and release(), the keys that joining members receive.
   * @type {OwnKey[] | null}
   */
  #held = null;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  // When a frame was last encrypted, a key last generated (`drawn`), and the key last ratcheted.
  #last = { sealed: -Infinity, drawn: -Infinity, step: -Infinity };
  #generation = 0;
  #switchAt = 0;
  // Whether the sender key may still have to be adapted to the current members.
  #unsettled = true;
  #stepExhausted = false;
  #closed = false;
  #private;
  #options;

  /**
   * Creates an instance with a new key pair.
   * @param {Options} options
   */
  static async make(options) {
    const { secret, key } = await newPair();
    return new GroupKeys(secret, key, options);
  }

  /** @param {CryptoKey} secret @param {Bytes} key @param {Options} options */
  constructor(secret, key, options) {
    this.#private = secret;
    this.#options = { speaks: true, switchMs: 500, keepMs: 5000, clock: () => performance.now(), ...options };
    /** The public key, 65 bytes, for the local node to vouch for. */
    this.key = key;
    this.user = options.user;
  }

  /**
   * Sets the current members. The list may include this page.
   * @param {Member[]} list
   */
  members(list) {
    if (list.length > MAX_MEMBERS) throw new RangeError(`group: more than ${MAX_MEMBERS} pages`);
    const self = memberName(this);
    this.#peers = new Map();
    for (const m of list) {
      const name = memberName(m);
      if (name === self) continue;
      const peer = this.#everSeen.get(name) ?? { ...m, keys: new Map(), floor: 0, newest: -1, swept: 0, asked: -Infinity, answered: -Infinity, turn: Promise.resolve(), waiting: new Set() };
      this.#everSeen.delete(name); // reinsert, so that the longest absent members are evicted first
      this.#everSeen.set(name, Object.assign(peer, { id: m.id, speaks: m.speaks !== false }));
      this.#peers.set(m.id, peer);
    }
    for (const name of [...this.#everSeen.keys()].slice(0, -2 * MAX_MEMBERS)) this.#everSeen.delete(name);
    this.#unsettled = true;
    if (this.#speaking()) this.prepare();
  }

  /**
   * Distributes the sender key now instead of at the first seal(). Call it when the user is about
   * to speak.
   */
  prepare() {
    return this.#enqueue(() => this.#reconcileKey());
  }

  /**
   * Until release() is called, lets every member who joins decrypt all frames encrypted since this
   * call, but no earlier ones.
   */
  hold() {
    return this.#enqueue(async () => {
      this.#held = null;
      if (this.#own?.sealers.size) await this.#step();
      await this.#reconcileKey();
      this.#held = this.#current();
    });
  }

  release() {
    return this.#enqueue(async () => { this.#held = null; });
  }

  /**
   * Encrypts a frame, which grows by 17 to 22 bytes. Each lane (speech, or a video layer) has its
   * own counter.
   * @param {Uint8Array} frame @param {{lane?: number, metadata?: Bytes}} [how] metadata is not sent, and must be the same at open
   * @returns {Promise<Bytes>}
   */
  async seal(frame, { lane = 0, metadata = NONE } = {}) {
    if (!this.#own || (this.#unsettled && this.#idle())) await this.prepare();
    this.#switchIfDue();
    const own = this.#own;
    if (!own) throw new Error('group: this page does not speak');
    this.#last.sealed = this.#options.clock();
    if (!own.sealers.has(lane)) own.sealers.set(lane, laneKey(own.raw, lane).then((base) => Sealer.from(base, kidOf(own.at))));
    const sealer = await own.sealers.get(lane);
    if (sealer.next === MAX_FRAMES_PER_STEP) {
      this.#stepExhausted = true;
      this.prepare();
    }
    return sealer.seal(frame, metadata);
  }

  /**
   * Decrypts a frame from the member whose ID is `from`, or rejects with a Refused error. If the
   * key is missing, it is requested from that member.
   * @param {string} from @param {Uint8Array} frame @param {{lane?: number, metadata?: Bytes, waitMs?: number}} [how] waitMs: how long to wait for a missing key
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
        // 'forged' can mean that a later key generation has the same key ID.
        if (code === 'unknown_key' || code === 'forged') this.#requestKey(peer);
        const left = until - performance.now();
        if (code !== 'unknown_key' || left <= 0 || this.#closed) throw e;
        if (peer.keys.size === had) await waitForKey(peer, Math.min(left, ASK_MS));
      }
    }
  }

  /**
   * Handles a box from the member whose ID is `from`. An invalid box is ignored.
   * @param {string} from @param {Bytes} box
   */
  async receive(from, box) {
    const peer = this.#peers.get(from);
    if (peer && box.length === 1) await this.#answerKeyRequest(peer);
    if (!peer?.speaks || box.length !== BOX) return;
    const at = new DataView(box.buffer, box.byteOffset).getUint32(0);
    let raw;
    try {
      raw = new Uint8Array(await crypto.subtle.decrypt({ name: 'AES-GCM', iv: nonce(at) }, (await this.#pairwiseKeys(peer))[1], box.subarray(4)));
    } catch {
      return;
    }
    if (at < peer.floor || peer.keys.has(at)) return;
    peer.keys.set(at, { raw, lanes: new Map(), until: Infinity });
    dropKeysBefore(peer, (generationOf(at) - GENERATIONS + 1) * STEPS);
    for (const wake of peer.waiting) wake();
  }

  /**
   * Returns the 25-digit verification code, which is equal in all pages that see the same speakers
   * with the same keys. It is deliberately slow to compute.
   */
  async code() {
    const speakers = [...this.#peers.values(), { ...this, speaks: this.#options.speaks }].filter((m) => m.speaks).map(memberName).sort();
    const all = await crypto.subtle.importKey('raw', label('group-code', ...speakers), 'PBKDF2', false, ['deriveBits']);
    const bits = await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt: this.#options.context, iterations: PBKDF2_ROUNDS }, all, 256);
    return String(BigInt(`0x${hex(new Uint8Array(bits))}`) % 10n ** 25n).padStart(25, '0').replace(/(.{5})(?!$)/g, '$1 ');
  }

  /** Forgets all keys. */
  close() {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#held = null;
    this.#next = null;
    this.#own = null;
    this.#peers.clear();
    this.#everSeen.clear();
  }

  // ---- sender key ------------------------------------------------------------

  #idle() { return this.#options.clock() - this.#last.sealed > IDLE_MS; }

  #speaking() { return this.#held !== null || !this.#idle(); }

  #current() { return [this.#own, this.#next].filter((k) => k !== null); }

  /** @param {() => Promise<void>} work */
  #enqueue(work) {
    const done = this.#queue.then(() => (this.#closed || !this.#options.speaks ? undefined : work()));
    this.#queue = done.catch(() => {});
    return done;
  }

  #switchIfDue() {
    if (this.#next && (this.#options.clock() >= this.#switchAt || this.#idle())) {
      this.#own = this.#next;
      this.#next = null;
    }
  }

  /**
   * Replaces, ratchets and distributes the sender key as the membership requires. If a rate limit
   * prevents that now, it schedules a retry.
   */
  async #reconcileKey() {
    this.#switchIfDue();
    const now = this.#options.clock();
    const peers = this.#peers;
    const idle = this.#idle();
    const newest = this.#next ?? this.#own;
    let retryAt = Infinity;
    if (!newest || newest.at % STEPS >= STEPS - 2 || [...newest.told].some((p) => peers.get(p.id) !== p)) {
      const due = this.#last.drawn + Math.max(this.#options.switchMs, peers.size * PACE_MS);
      if (idle || now >= due) this.#generateKey(idle);
      else retryAt = due;
    }
    const peersWithout = (/** @type {OwnKey} */ k) => [...peers.values()].filter((p) => !k.told.has(p));
    let stepPending = false;
    if (this.#own && (this.#stepExhausted || (this.#own.sealers.size > 0 && !this.#held && peersWithout(this.#own).length > 0))) {
      stepPending = (!idle && now < this.#last.step + STEP_MS) || !await this.#step();
      if (stepPending) retryAt = Math.min(retryAt, now + STEP_MS);
    }
    const asking = [...this.#requesters].filter((p) => peers.get(p.id) === p);
    this.#requesters.clear();
    const boxes = (this.#held ?? this.#current()).flatMap((k) => {
      const to = new Set([...(stepPending && k === this.#own ? [] : peersWithout(k)), ...asking.filter((p) => k.told.has(p))]);
      return [...to].map((p) => this.#box(k, p));
    });
    this.#post((await Promise.all(boxes)).filter((b) => b !== null));
    this.#unsettled = peers !== this.#peers || retryAt < Infinity;
    clearTimeout(this.#timer);
    if (retryAt < Infinity && !this.#closed) this.#timer = setTimeout(() => { if (this.#speaking()) this.prepare(); }, retryAt - this.#options.clock());
  }

  /** @param {boolean} atOnce */
  #generateKey(atOnce) {
    const key = { at: this.#generation * STEPS, raw: crypto.getRandomValues(new Uint8Array(32)), told: new Set(), sealers: new Map() };
    this.#generation++;
    this.#last.drawn = this.#options.clock();
    this.#switchAt = this.#last.drawn + this.#options.switchMs;
    [this.#own, this.#next] = atOnce ? [key, null] : [this.#next ?? this.#own, key];
    this.#held &&= [...this.#held, key].slice(-MAX_HELD);
  }

  /** Ratchets the key in use by one step. Returns false if it has no step left. */
  async #step() {
    const own = this.#own;
    if (!own || own.at % STEPS === STEPS - 1) return false;
    const raw = await ratchet(own.raw);
    if (this.#own === own) this.#own = { at: own.at + 1, raw, told: own.told, sealers: new Map() };
    this.#last.step = this.#options.clock();
    this.#stepExhausted = false;
    return true;
  }

  /** @param {OwnKey} k @param {Peer} peer @returns {Promise<Post | null>} null if the peer's public key is invalid */
  async #box(k, peer) {
    k.told.add(peer);
    try {
      const iv = nonce(k.at);
      const box = new Uint8Array(BOX);
      box.set(iv.subarray(0, 4));
      box.set(new Uint8Array(await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, (await this.#pairwiseKeys(peer))[0], k.raw)), 4);
      return { to: peer.id, box };
    } catch {
      return null;
    }
  }

  /**
   * Derives the keys for boxes to and from a peer. The derivation includes both user IDs, so that
   * presenting another user's public key gains nothing.
   * @param {Peer} peer
   */
  #pairwiseKeys(peer) {
    peer.pair ??= (async () => {
      const theirs = await crypto.subtle.importKey('raw', peer.key, CURVE, false, []);
      const shared = await crypto.subtle.deriveKey({ name: 'ECDH', public: theirs }, this.#private, { name: 'HKDF' }, false, ['deriveKey']);
      const ends = [memberName(this), memberName(peer)];
      return Promise.all([ends, ends.toReversed()].map((direction) => crypto.subtle.deriveKey(
        { name: 'HKDF', hash: 'SHA-512', salt: this.#options.context, info: label('group-box', ...direction) }, shared, { name: 'AES-GCM', length: 256 }, false, ['encrypt', 'decrypt'])));
    })();
    return peer.pair;
  }

  /** @param {Post[]} posts */
  #post(posts) {
    if (posts.length === 0 || this.#closed) return;
    (async () => this.#options.send(posts))().catch(() => {}); // a receiver requests a lost key again
  }

  /** @param {Peer} peer */
  async #answerKeyRequest(peer) {
    const now = this.#options.clock();
    if (!this.#own || now - peer.answered < ASK_MS / 2) return;
    peer.answered = now;
    this.#requesters.add(peer);
    await this.prepare();
  }

  // ---- received keys ---------------------------------------------------------

  /** @param {Peer} peer */
  #requestKey(peer) {
    const now = this.#options.clock();
    if (now - peer.asked < ASK_MS) return;
    peer.asked = now;
    this.#post([{ to: peer.id, box: new Uint8Array(1) }]);
  }

  /** @param {Peer} peer @param {Uint8Array} frame @param {number} lane @param {Bytes} metadata */
  async #open(peer, frame, lane, metadata) {
    const { kid } = parseHeader(frame);
    if (kid >= STEPS * GENERATIONS) throw new Refused('malformed');
    const now = this.#options.clock();
    if (now - peer.swept >= 250) {
      peer.swept = now;
      for (const [at, k] of peer.keys) if (k.until <= now) dropKeysBefore(peer, at + 1);
    }
    const { at, key } = await keyFor(peer, Number(kid));
    if (!key.lanes.has(lane)) {
      key.lanes.set(lane, laneKey(key.raw, lane).then(async (base) => {
        const opener = new Opener();
        await opener.add(kid, base);
        return opener;
      }));
    }
    const plain = await (await /** @type {Promise<Opener>} */ (key.lanes.get(lane))).open(frame, metadata);
    if (at > peer.newest) {
      peer.newest = at;
      for (const [older, k] of peer.keys) if (older < at) k.until = Math.min(k.until, now + this.#options.keepMs);
    }
    return plain;
  }
}

/**
 * Returns the key with a frame's key ID, ratcheting forward from the nearest earlier key.
 * @param {Peer} peer @param {number} kid
 */
async function keyFor(peer, kid) {
  const step = Math.floor(kid / GENERATIONS);
  let at = -1;
  for (const known of peer.keys.keys()) if (generationOf(known) % GENERATIONS === kid % GENERATIONS && known % STEPS <= step) at = Math.max(at, known);
  let key = peer.keys.get(at);
  if (!key) throw new Refused('unknown_key');
  while (at % STEPS < step) {
    /** @type {TheirKey} */
    const next = { raw: await ratchet(key.raw), lanes: new Map(), until: generationOf(at) < generationOf(peer.newest) ? key.until : Infinity };
    at++;
    key = peer.keys.get(at) ?? next; // a box may have delivered it meanwhile
    if (at < peer.floor) throw new Refused('unknown_key');
    peer.keys.set(at, key);
  }
  return { at, key };
}

/**
 * Permanently drops a peer's keys with an index below `floor`. Such keys are not accepted again.
 * @param {Peer} peer @param {number} floor
 */
function dropKeysBefore(peer, floor) {
  peer.floor = Math.max(peer.floor, floor);
  for (const at of peer.keys.keys()) if (at < peer.floor) peer.keys.delete(at);
}

/**
 * Waits at most `ms` milliseconds for a peer's next key.
 * @param {Peer} peer @param {number} ms @returns {Promise<void>}
 */
function waitForKey(peer, ms) {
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
