// @ts-check
// Keeps the phone's store equal to the node's data while the user is logged in, and fills the model
// from it when the node is away.
import * as api from '../lib/api.mjs';
import { learnClock, now } from '../lib/i18n.mjs';
import { changed, drop, forbidden, listen, on, refresh, state } from '../model.mjs';
import { setOwner } from '../watch/load.mjs';
import * as chats from './chats.mjs';
import { resetConfirmations } from './confirm.mjs';
import { MAX_CHATS } from './excerpt.mjs';
import * as phone from './phone.mjs';
import * as picture from './picture.mjs';
import * as tiles from './tiles.mjs';

/** @typedef {{user_id: string, name: string, lock_in_s?: number, phone?: boolean, store?: string}} Session */
/** @typedef {{session: Session, keys: phone.Keys, shown: Record<string, any>}} Copy */

const FRAME = 'frame'; // the record of the session, the list of chats, the people and the policy
const FRAME_MS = 500;
const TICK_MS = 30000;
const RETRY_MS = 5000;

/**
 * What the node allows this browser. `onDisk` is false while the store is in memory only. `complete` says that
 * the last synchronisation has reached its end.
 */
export const mirror = { session: /** @type {Session | null} */ (null), onDisk: false, complete: false };

/** @type {phone.Keys | null} */
let keys = null;
let turn = 0; // outdates a synchronisation that is under way
let retry = 0;
let lockAfter = 0; // a session tells only what is left of it

function frame() {
  const { conversations, users, policy, archive } = state;
  const shown = { conversations: conversations?.slice(0, MAX_CHATS).map((row) => ({ ...row, last: null })), users, policy, archive };
  return { session: { ...mirror.session, lock_in_s: lockAfter || undefined }, skew: now() - Date.now(), shown };
}

function saveFrame() {
  if (mirror.onDisk && state.conversations && state.policy) phone.save(FRAME, frame, FRAME_MS);
}

/** @param {Map<string, any>} records */
function restore(records) {
  chats.restore(records);
  picture.restore(records);
}

/** Asks the node what may be stored, and loads all of it anew. */
export async function synchronise() {
  const [mine, mineKeys] = [++turn, keys];
  const current = () => mine === turn;
  clearTimeout(retry);
  mirror.complete = false;
  if (!mineKeys) return;
  try {
    const session = await api.session();
    if (!current() || session.user_id !== state.me?.id) return;
    setOwner(session.phone ? session.user_id : '');
    const onDisk = await phone.configure(session, mineKeys, current);
    const records = onDisk && !mirror.onDisk ? await phone.read(mineKeys) : null;
    if (!current()) return;
    lockAfter = Math.max(lockAfter, session.lock_in_s ?? 0);
    Object.assign(mirror, { session, onDisk });
    changed('mirror');
    if (records) restore(records);
    if (records) tiles.persist();
    if (forbidden('map') || forbidden('location')) tiles.erase();
    await refresh(['conversations']);
    if (!current()) return;
    resetConfirmations(true);
    saveFrame();
    await Promise.all([chats.refill(), picture.refill()]);
    if (!current()) return;
    mirror.complete = true;
    phone.noteContact();
  } catch {
    if (current()) retry = setTimeout(synchronise, RETRY_MS);
  }
}

/** Starts with the user's key for browser storage. @param {phone.Keys} userKeys */
export function start(userKeys) {
  keys = userKeys;
  state.stored = chats.messagesOf;
  synchronise();
}

/** Stops, and drops the plaintext. */
export function stop() {
  turn++;
  clearTimeout(retry);
  resetConfirmations(false);
  phone.close();
  keys = null;
  Object.assign(mirror, { session: null, onDisk: false, complete: false });
  [chats, picture, tiles].forEach((part) => part.clear());
}

/**
 * Opens the store without the node. Resolves with null if there is none.
 * @param {string} passphrase
 * @param {(copy: {session: Session}) => boolean} wanted is asked last, since a login may have come first
 * @returns {Promise<Copy | null>}
 */
export async function openStored(passphrase, wanted) {
  const opened = await phone.unlock(passphrase);
  const records = opened && await phone.read(opened.keys);
  if (!opened || !records?.has(FRAME) || !wanted(records.get(FRAME))) return null;
  phone.use(opened.keys);
  const { session, skew, shown } = records.get(FRAME);
  learnClock(new Date(Date.now() + skew).toUTCString(), Date.now());
  restore(records);
  const conversations = shown.conversations.map((/** @type {{id: string}} */ row) => ({ ...row, last: chats.messagesOf(row.id)?.at(-1) ?? null }));
  return { session, keys: opened.keys, shown: { ...shown, conversations, stored: chats.messagesOf, copiedAt: new Date(opened.at + skew).toISOString() } };
}

/** Without the node, no event says that a message has expired. */
function dropExpired() {
  const isOver = (/** @type {any} */ m) => Date.parse(m?.expires) <= now();
  if ([...state.threads.values()].some((thread) => thread.messages.some(isOver))) drop(isOver);
  if (!state.conversations?.some((row) => isOver(row.last))) return;
  state.conversations = state.conversations.map((row) => (isOver(row.last) ? { ...row, last: chats.messagesOf(row.id)?.at(-1) ?? null } : row));
  changed('conversations');
}

setInterval(() => {
  if (keys && state.connection === 'down') dropExpired();
  if (mirror.complete && state.connection === 'polling') synchronise(); // there are no events
  if (mirror.complete && state.connection === 'live') phone.noteContact();
}, TICK_MS);

listen((type, data) => {
  if (!keys) return;
  if (type === 'policy' || (type === 'reset' && !(data.resumed && mirror.complete))) synchronise();
  chats.onEvent(type, data);
  picture.onEvent(type, data);
});
on(['conversations', 'users', 'policy'], saveFrame);
