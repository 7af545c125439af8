// @ts-check
// The chats in the phone's store: the newest messages of each, whether or not it was opened.
import * as api from '../lib/api.mjs';
import { now } from '../lib/i18n.mjs';
import { answered, happen, state } from '../model/state.mjs';
import { confirm } from './confirm.mjs';
import { excerpt, MAX_CHATS, MAX_MESSAGES, mayKeep, withMessage } from './excerpt.mjs';
import * as phone from './phone.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

const PREFIX = 'chat ';
const FIRST_MESSAGES = 50; // or all unread ones
const [PROMPT_MS, LAZY_MS] = [100, 2000];

/** @type {Map<string, Message[]>} by conversation */
const chats = new Map();
let clearings = 0; // outdates the events that a response applies again
let turn = 0; // outdates a refill that is under way

/** Returns a chat's messages, or undefined if the store lacks that chat. @param {string} id */
export const messagesOf = (id) => (chats.has(id) ? excerpt(chats.get(id) ?? [], now()) : undefined);

/** @type {(id: string, ms: number) => void} */
function save(id, ms) {
  phone.save(PREFIX + id, () => messagesOf(id) ?? null, ms).then((saved) => saved?.forEach(confirm));
}

/** Drops the chats that have left the top of the list. */
function prune() {
  const listed = new Set(state.conversations?.slice(0, MAX_CHATS).map((row) => row.id));
  for (const id of chats.keys()) {
    if (listed.has(id)) continue;
    chats.delete(id);
    save(id, PROMPT_MS);
  }
}

/** Takes the records from disk, and writes them again without what has expired. @param {Map<string, any>} records */
export function restore(records) {
  for (const [name, messages] of records) {
    const id = name.slice(PREFIX.length);
    if (name.startsWith(PREFIX) && !chats.has(id)) chats.set(id, messages);
  }
  for (const id of chats.keys()) phone.save(PREFIX + id, () => messagesOf(id) ?? null, PROMPT_MS);
}

/** @param {import('../model/state.mjs').Row} row @param {() => boolean} current */
function load({ id, unread }, current) {
  const count = Math.min(MAX_MESSAGES, Math.max(FIRST_MESSAGES, unread || 0));
  return answered(() => api.call('GET', `/conversations/${encodeURIComponent(id)}/messages?limit=${count}`, { quiet: true }), ({ messages }) => {
    if (!current()) return;
    chats.set(id, (messages ?? []).filter((/** @type {Message} */ m) => mayKeep(m, now())));
    save(id, PROMPT_MS);
  });
}

/** Loads all chats anew, one at a time because the page is in use. Rejects if the node is away. */
export async function refill() {
  const mine = ++turn;
  const current = () => mine === turn;
  for (const row of state.conversations?.slice(0, MAX_CHATS) ?? []) {
    if (current()) await load(row, current).catch((e) => (e.status === 404 ? null : Promise.reject(e)));
  }
  if (current()) prune();
}

/** @param {(m: Message) => boolean} isGone */
function drop(isGone) {
  for (const [id, messages] of chats) {
    if (!messages.some(isGone)) continue;
    chats.set(id, messages.filter((m) => !isGone(m)));
    save(id, PROMPT_MS);
  }
}

/** @param {Message} m */
function put(m) {
  if (!mayKeep(m, now())) {
    drop((x) => x.id === m.id);
    return;
  }
  const isNew = !chats.has(m.conversation);
  chats.set(m.conversation, withMessage(chats.get(m.conversation) ?? [], m));
  save(m.conversation, m.fetch_id || !m.text ? PROMPT_MS : LAZY_MS);
  if (isNew && chats.size > MAX_CHATS) prune();
}

/** Applies an event of the node. @type {(type: string, data: any) => void} */
export function onEvent(type, data) {
  const mine = clearings;
  const apply = (/** @type {() => void} */ change) => happen(() => { if (clearings === mine) change(); });
  if (type === 'marks' && data.deleted) apply(() => drop((m) => m.id === data.deleted));
  if (type === 'marks' && data.emptied) apply(() => drop((m) => m.in === data.in));
  const isMessage = ['message', 'state', 'file'].includes(type) && data.conversation && data.type;
  if (isMessage && !data.location?.live && (type !== 'file' || data.file?.complete)) apply(() => put({ ...data, row: undefined, is_last: undefined }));
}

export function clear() {
  clearings++;
  turn++;
  chats.clear();
}
