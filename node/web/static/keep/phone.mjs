// @ts-check
// The phone's store on disk: named records, encrypted with the user's key for browser storage. The
// access record holds that key, in plain or encrypted to a passphrase. Without an access record
// nothing is written, and the store's parts (chats.mjs, picture.mjs, tiles.mjs) work in memory.
//
// A thief can guess at a passphrase without limit, so nothing here is derived from the password.
import { ApiError } from '../lib/api.mjs';
import { recall } from '../lib/local.mjs';
import { LOGGED_OUT } from '../lib/myphone.mjs';
import { ownerKeys, sealerFor } from './seal.mjs';
import * as store from './store.mjs';

const ACCESS = 'phone'; // also the prefix of all that belongs to it
const RECORDS = 'phone/r/';
// CHOSEN is the passphrase's public key, and USER says whose it is.
const [USER, CHOSEN] = ['remembered', 'recent-chosen'];
const EARLIER_COPIES = ['offline-key', 'offline-copy', 'recent-key', 'recent-copy']; // of releases 3 and 4

export const MIN_PASSPHRASE = 12;
const ITERATIONS = 600000;
const LIFETIME_MS = 7 * 86400e3;
const CLOCK_SLACK_MS = 86400e3;

/** @typedef {{secret: string, stamp: string}} Keys as GET /v1/keep returns them */
/** @typedef {{keys: Keys} | {salt: Uint8Array<ArrayBuffer>, sealed: import('./seal.mjs').Sealed}} Access */

/** @type {ReturnType<typeof ownerKeys> | null} null while the store is in memory only */
let cipher = null;
/** @type {Access | null} */
let access = null;

/** @type {Map<string, {value: () => any, saved: ((value: any) => void)[]}>} */
const pending = new Map();
let timer = 0;
let due = Infinity;

const encode = (/** @type {unknown} */ value) => new TextEncoder().encode(JSON.stringify(value));
const decode = (/** @type {Uint8Array} */ plain) => JSON.parse(new TextDecoder().decode(plain));
const remove = (/** @type {string[]} */ keys) => keys.map((key) => ({ key, value: null }));

/** @param {string} passphrase @param {Uint8Array<ArrayBuffer>} salt */
async function derive(passphrase, salt) {
  const base = await crypto.subtle.importKey('raw', new TextEncoder().encode(passphrase.normalize('NFKC')), 'PBKDF2', false, ['deriveBits']);
  const bits = await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt, iterations: ITERATIONS }, base, 256);
  return ownerKeys(Array.from(new Uint8Array(bits), (b) => b.toString(16).padStart(2, '0')).join(''));
}

/** Whether a passphrase is long enough, and does not give the password away. @param {string} passphrase @param {string} password */
export function suitable(passphrase, password) {
  const [a, b] = [passphrase, password].map((s) => s.normalize('NFKC').toLowerCase().trim());
  return [...a].length >= MIN_PASSPHRASE && !a.includes(b) && !b.includes(a);
}

/** @param {string} passphrase */
export async function choose(passphrase) {
  const salt = crypto.getRandomValues(new Uint8Array(16));
  await store.tryWrite([{ key: CHOSEN, value: { salt, owner: (await derive(passphrase, salt)).owner } }]);
}

/**
 * Applies what the node allows this session. Resolves with true if the store is then on disk.
 * @param {{user_id: string, phone?: boolean, store?: string}} session
 * @param {Keys} keys
 * @param {() => boolean} current false once the page has locked, or a later call has begun
 */
export async function configure(session, keys, current) {
  const sameUser = await store.read(USER) === session.user_id;
  const chosen = sameUser && await store.read(CHOSEN);
  const at = (sameUser && (await stored())?.at) || Date.now(); // it moves on once the store is complete
  if (!current()) return false;
  const allowed = isSecureContext && !recall(LOGGED_OUT) && session.store && (chosen || session.store === 'plain');
  const changes = [...remove(EARLIER_COPIES), ...remove(sameUser ? [] : [CHOSEN]), ...remove(sameUser && allowed ? [] : [ACCESS]),
    { key: USER, value: session.phone || chosen ? session.user_id : null }];
  cipher = allowed ? ownerKeys(keys.secret) : null;
  access = !allowed ? null : chosen ? { salt: chosen.salt, sealed: sealerFor(chosen.owner)(ACCESS, encode(keys)) } : { keys };
  const written = await store.tryWrite(access ? [...changes, { key: ACCESS, value: { ...access, at } }] : changes);
  if (!written) [cipher, access] = [null, null];
  return cipher !== null;
}

/** Records that the store is equal to the node's data. */
export const noteContact = () => access && store.tryWrite([{ key: ACCESS, value: { ...access, at: Date.now() }, needs: ACCESS }]);

/** Returns the access record. One that has had no contact for too long is erased, with the store. */
export async function stored() {
  const found = await store.read(ACCESS);
  const age = Date.now() - found?.at;
  if (!found || (age < LIFETIME_MS && age > -CLOCK_SLACK_MS)) return found ?? null;
  await erase();
  return null;
}

/**
 * Opens the store without the node. Resolves with null if there is none.
 * @param {string} passphrase ignored if the store has none
 * @returns {Promise<{keys: Keys, at: number} | null>} `at` is the last contact, by this device's clock
 */
export async function unlock(passphrase) {
  const found = await stored();
  if (!found) return null;
  const plain = found.sealed && (await derive(passphrase, found.salt)).open(ACCESS, found.sealed);
  if (found.sealed && !plain) throw new ApiError(401, 'bad_passphrase');
  return { keys: found.keys ?? decode(plain), at: found.at };
}

/** Makes the keys that unlock has returned those of further writes. @param {Keys} keys */
export function use(keys) {
  cipher = ownerKeys(keys.secret);
}

/** Returns all records by name. @param {Keys} keys @returns {Promise<Map<string, any>>} */
export async function read(keys) {
  const mine = ownerKeys(keys.secret);
  const records = new Map();
  for (const [hidden, sealed] of (await store.list(RECORDS)).values) {
    const plain = !sealed.from && mine.open(hidden, sealed);
    if (plain) records.set(.../** @type {[string, any]} */ (decode(plain)));
  }
  return records;
}

/**
 * Writes a record within `ms`, or removes it if its value is null. Resolves with the value that the
 * store then has, or with null if the browser has refused it.
 * @template T
 * @param {string} name
 * @param {() => T} value is called at the time of writing
 * @param {number} ms
 * @returns {Promise<T | null>}
 */
export function save(name, value, ms) {
  if (performance.now() + ms < due) {
    clearTimeout(timer);
    due = performance.now() + ms;
    timer = setTimeout(flush, ms);
  }
  return new Promise((resolve) => { pending.set(name, { value, saved: [...pending.get(name)?.saved ?? [], resolve] }); });
}

async function flush() {
  const mine = cipher;
  const batch = [...pending].map(([name, { value, saved }]) => ({ name, value: value(), saved }));
  pending.clear();
  clearTimeout(timer);
  due = Infinity;
  const written = !mine || !batch.length || await store.tryWrite(batch.map(({ name, value }) => {
    const hidden = mine.hide(name);
    return { key: RECORDS + hidden, value: value === null ? null : mine.seal(hidden, encode([name, value])), needs: ACCESS };
  }));
  for (const { value, saved } of batch) saved.forEach((resolve) => resolve(written ? value : null));
}

document.addEventListener('visibilitychange', flush); // a phone may freeze a hidden page

/** For a part with keys of its own below `prefix`. Null while the store is in memory only. */
export const onDisk = () => cipher && { cipher, prefix: `${ACCESS}/`, needs: ACCESS };

/** Writes what is pending, and drops the key. */
export function close() {
  flush();
  [cipher, access] = [null, null];
}

export function erase() {
  [cipher, access] = [null, null];
  return store.tryWrite(remove([ACCESS, ...EARLIER_COPIES]));
}

export const logout = () => Promise.all([erase(), store.tryWrite(remove([CHOSEN, USER]))]);

/** Whether release 4 has noted a logout that the node may have missed. */
export const hasLogoutNote = async () => await store.read(USER) === 'logged-out';
