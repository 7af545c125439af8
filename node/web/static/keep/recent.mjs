// @ts-check
// The offline copy of recent chats in a remembered browser. It is encrypted to a key that is derived
// from a passphrase, so the page can update it at any time, but read it only with the passphrase.
// A thief can guess at that without limit, so nothing here is derived from the account's password.
import * as api from '../lib/api.mjs';
import { now } from '../lib/i18n.mjs';
import { forbidden, listen, on, state } from '../model.mjs';
import { CHATS, excerpt, LIFETIME_MS, MESSAGES, withMessage } from './excerpt.mjs';
import { ownerKeys, sealerFor } from './seal.mjs';
import * as store from './store.mjs';

// CHOSEN is the passphrase's public key. KEY repeats it for as long as a copy may be written.
const [USER, CHOSEN, KEY, COPY] = ['remembered', 'recent-chosen', 'recent-key', 'recent-copy'];
const FROM_PASSWORD = ['offline-key', 'offline-copy']; // entries of release 3
export const MIN_PASSPHRASE = 12;
const LOGGED_OUT = 'logged-out'; // in the place of the user, until the next login
const ITERATIONS = 600000;
const SAVE_MS = 500;

/** @typedef {import('../model/state.mjs').Message} Message */
/** @typedef {{secret: string, stamp: string}} Keys of the drafts and the outbox */
/** @typedef {{session: {user_id: string, name: string}, keys: Keys, shown: Record<string, any>}} Copy */

/** @type {{session: Copy['session'], keys: Keys, recent: Record<string, Message[]>} | null} */
let held = null;
/** @type {Message[] | null} during a refresh, which may have fetched their chats already */
let arrived = null;
let lockAfter = 0; // a session tells only what is left of it
let turn = 0; // outdates a refresh that is under way
let saving = 0;

export const allowed = () => isSecureContext && !forbidden('offline-chats');

/** @param {string} passphrase @param {Uint8Array<ArrayBuffer>} salt */
async function derive(passphrase, salt) {
  const base = await crypto.subtle.importKey('raw', new TextEncoder().encode(passphrase.normalize('NFKC')), 'PBKDF2', false, ['deriveBits']);
  const bits = await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt, iterations: ITERATIONS }, base, 256);
  return ownerKeys(Array.from(new Uint8Array(bits), (b) => b.toString(16).padStart(2, '0')).join(''));
}

/** Whether a passphrase is long enough, and does not give the password away. @param {string} passphrase @param {string} password */
function suitable(passphrase, password) {
  const [a, b] = [passphrase, password].map((s) => s.normalize('NFKC').toLowerCase().trim());
  return [...a].length >= MIN_PASSPHRASE && !a.includes(b) && !b.includes(a);
}

export const hasPassphrase = async () => !!await store.read(CHOSEN);

const eraseOldCopy = () => store.tryWrite(FROM_PASSWORD.map((key) => ({ key, value: null })));

/**
 * Makes the session survive a restart of the node, and starts the copy if it has a passphrase.
 * @param {string} password
 * @param {string} [passphrase] replaces the one that was chosen before
 */
export async function remember(password, passphrase) {
  if (passphrase && !suitable(passphrase, password)) throw new api.ApiError(400, 'weak_passphrase');
  const user = state.me?.id;
  await api.call('POST', '/session/remember', { body: { password }, user, quiet: true });
  turn++;
  await store.tryWrite([{ key: USER, value: user }]);
  if (!allowed()) return;
  if (passphrase) {
    const salt = crypto.getRandomValues(new Uint8Array(16));
    await store.tryWrite([{ key: CHOSEN, value: { salt, owner: (await derive(passphrase, salt)).owner } }]);
  }
  await store.tryWrite([{ key: KEY, value: await store.read(CHOSEN) ?? null, needs: CHOSEN }]);
  await refresh();
}

/** A login by the remembered user is remembered too; anybody else's erases the copy. @param {string} [password] */
export async function begin(password) {
  eraseOldCopy();
  const user = await store.read(USER);
  if (user && user !== state.me?.id) await forget();
  else if (user) await (password ? remember(password).catch(refresh) : refresh());
}

/** Drops the plaintext. */
export function pause() {
  turn++;
  [held, arrived] = [null, null];
}

export function erase() {
  pause();
  state.recent = null;
  return store.tryWrite([{ key: KEY, value: null }, { key: COPY, value: null }]);
}

export const forget = () => Promise.all([erase(), store.tryWrite([{ key: CHOSEN, value: null }, { key: USER, value: null }])]);

/** Leaves a note for the next load, since the node may be out of reach and would restore the session. */
export const logout = () => Promise.all([erase(), store.tryWrite([{ key: CHOSEN, value: null }, { key: USER, value: LOGGED_OUT, needs: USER }])]);

export const loggedOut = async () => await store.read(USER) === LOGGED_OUT;

async function refresh() {
  const mine = ++turn;
  const user = state.me?.id;
  if (!await store.read(KEY)) return;
  try {
    const session = await api.session();
    if (mine !== turn) return;
    if (!session.remembered || session.user_id !== user || !allowed()) {
      await erase();
      return;
    }
    [arrived, lockAfter] = [[], Math.max(lockAfter, session.lock_in_s ?? 0)];
    const next = { session: { ...session, lock_in_s: lockAfter || undefined }, keys: await api.call('GET', '/keep', { user }), recent: /** @type {Record<string, Message[]>} */ ({}) };
    for (const { id } of (await api.conversations()).slice(0, CHATS)) {
      if (mine === turn) next.recent[id] = (await api.messages(id, '', MESSAGES)).messages; // one at a time: the page is in use
    }
    if (mine !== turn) return;
    held = next;
    arrived?.forEach(take);
    await save();
  } catch { /* the last copy stays until the node is back */ }
  if (mine === turn) arrived = null;
}

/** @param {Message} m */
function take(m) {
  if (held) held.recent[m.conversation] = withMessage(held.recent[m.conversation] ?? [], m);
}

async function save() {
  saving = 0;
  const key = await store.read(KEY);
  const { conversations, users, policy, archive } = state;
  if (!key || !held || !conversations || !policy || !allowed()) return;
  const shown = { ...excerpt({ conversations, recent: held.recent }, now()), users, policy, archive };
  const [at, skew] = [Date.now(), now() - Date.now()];
  state.recent = (/** @type {string} */ id) => excerpt(shown, now()).recent[id];
  const plain = new TextEncoder().encode(JSON.stringify({ session: held.session, keys: held.keys, shown, skew }));
  await store.tryWrite([{ key: COPY, value: { at, salt: key.salt, ...sealerFor(key.owner)(COPY, plain) }, needs: KEY }]);
}

function saveSoon() {
  if (held) saving ||= setTimeout(save, SAVE_MS);
}

/** The encrypted copy, unless there is none or it is too old. */
export async function stored() {
  eraseOldCopy();
  const copy = await store.read(COPY);
  if (!copy || Date.now() - copy.at < LIFETIME_MS) return copy;
  await erase();
  return null;
}

/** Null without a copy. @param {string} passphrase @returns {Promise<Copy | null>} */
export async function unlock(passphrase) {
  const copy = await stored();
  if (!copy) return null;
  const plain = (await derive(passphrase, copy.salt)).open(COPY, copy);
  if (!plain) throw new api.ApiError(401, 'bad_passphrase');
  const { session, keys, shown, skew } = JSON.parse(new TextDecoder().decode(plain));
  const current = () => excerpt(shown, Date.now() + skew);
  return { session, keys, shown: { ...shown, ...current(), recent: (/** @type {string} */ id) => current().recent[id], copiedAt: new Date(copy.at).toISOString() } };
}

listen((type, data) => {
  if (type === 'reset' || type === 'policy' || (type === 'marks' && (data.deleted || data.emptied))) {
    refresh();
  } else if (['message', 'state', 'file'].includes(type) && data.conversation && data.type && !data.burn_s && !data.location?.live) {
    const m = { ...data, row: undefined };
    arrived?.push(m);
    take(m);
    if (type !== 'file') saveSoon();
  }
});
on(['policy', 'users'], () => (forbidden('offline-chats') ? erase() : saveSoon()));
