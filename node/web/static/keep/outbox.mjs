// @ts-check
// The outbox: messages that the user has sent but the node has not accepted yet. They are sent
// automatically and in order, in two independent lanes: one for texts and small files, one for
// large files. The entries are stored on the shelf, the encrypted browser storage of shelf.mjs.
//
// An entry's ID is its Idempotency-Key, so it is harmless if two tabs send it. A sending tab
// broadcasts a heartbeat, and the other tabs then leave that entry alone.
import { addressed } from './addressee.mjs';
import * as api from '../lib/api.mjs';
import { withPerson } from '../lib/conversation.mjs';
import { blankDraft, changed, on, sent, state } from '../model.mjs';
import * as drafts from './drafts.mjs';
import * as files from './files.mjs';
import * as shelf from './shelf.mjs';
import { hear, tell } from './store.mjs';
import { ageOf, discard, isLarge, upload } from './upload.mjs';

const RETRY_MS = 3000; // after a failure, or after another tab's last heartbeat
const HEARTBEAT_MS = 700;
// A message that has waited longer than this could be mistaken for a current one, so the user is
// asked before it is sent.
const MAX_AGE_MS = 24 * 3600e3;
const URGENT = ['flash', 'immediate'];

/** @typedef {shelf.Entry} Entry */
/**
 * The state of an entry that only this tab knows. `sent` counts the uploaded bytes. `elsewhere` is
 * the time until which the entry is left to another tab. `waits` is set after a temporary failure.
 * back() returns a refused text to the composer, and reports whether it could.
 * @typedef {{sent?: number, stop?: AbortController, elsewhere?: number, waits?: boolean, missing?: boolean, hidden?: boolean,
 *   back?: (error: any) => boolean}} Local
 */

/** @type {Map<string, Local>} */
const locals = new Map();
let running = false;
/**
 * The lanes that are sending: true stands for the lane of large files, false for the other.
 * @type {Set<boolean>}
 */
const busyLanes = new Set();
let timer = 0;

/** Returns this tab's state of an entry, creating it if needed. */
export function local(/** @type {string} */ id) {
  if (!locals.has(id)) locals.set(id, {});
  return /** @type {Local} */ (locals.get(id));
}

/** Returns the outbox entries, oldest first. */
export const all = () => [...shelf.entries].filter(([, e]) => e.kind !== 'draft' && !e.unproven).sort(([, a], [, b]) => a.at - b.at);

const nextTimestamp = () => Math.max(Date.now(), (all().at(-1)?.[1].at ?? 0) + 1);

/** @param {[string, Entry | null][]} list */
function change(list) {
  const stored = shelf.change(list);
  onEntriesChanged();
  return stored;
}

/** Aborts and forgets removed entries, updates the unsent counts, and resumes sending. */
function onEntriesChanged() {
  for (const [id, tabState] of locals) {
    if (shelf.entries.has(id)) continue;
    tabState.stop?.abort();
    locals.delete(id);
  }
  files.tidy();
  const unsent = new Map();
  for (const [, e] of all()) unsent.set(e.to, (unsent.get(e.to) ?? 0) + 1);
  state.unsent = unsent;
  changed('waiting');
  startLanes();
}

/**
 * Queues a text. Its draft is removed in the same write.
 * @param {string} to
 * @param {string} text
 * @param {object} options further fields of the request
 * @param {Local['back']} back
 * @param {string} [recalls] the ID of a message that is recalled once the node has this one
 */
export function addText(to, text, options, back, recalls) {
  const id = api.newKey();
  local(id).back = back;
  change([...drafts.unsaved(), [id, { kind: 'text', to, at: nextTimestamp(), text: addressed(to, text), options, recalls }]]);
}

/**
 * Queues a file and returns the entry's ID. If `held` gives a reason, the entry waits until the
 * user releases it. `replaces` is the ID of another entry, which is removed once this file has been
 * copied to the shelf. With `photo`, the node sends a reduced copy first if the path is slow.
 * @param {string} to
 * @param {File} file
 * @param {{options: object, held?: string, hidden?: boolean, replaces?: string, caption?: Entry['caption'], photo?: boolean}} how
 */
export function addFile(to, file, { options, held, hidden, replaces, caption, photo }) {
  const id = api.newKey();
  local(id).hidden = hidden;
  shelf.change([[id, { kind: 'file', to, at: nextTimestamp(), name: addressed(to, file.name), size: file.size, type: file.type, modified: file.lastModified, options, held, caption, photo }]]);
  const copied = files.take(id, file);
  if (replaces) {
    local(replaces).hidden = true;
    Promise.resolve(copied).then(() => remove(replaces));
  }
  onEntriesChanged();
  return id;
}

/** Removes an entry without sending it. */
export function remove(/** @type {string} */ id) {
  const e = shelf.entries.get(id);
  if (!e) return;
  change([[id, null]]);
  if (e.tried) discard(id, e, shelf.holder.user);
}

/** Lets a held or refused entry be sent. */
export function release(/** @type {string} */ id) {
  const e = shelf.entries.get(id);
  local(id).missing = false;
  if (e) change([[id, { ...e, held: undefined, error: undefined, released: Date.now() }]]);
}

/** Hides or shows an entry's row. */
export function hide(/** @type {string} */ id, /** @type {boolean} */ hidden) {
  if (shelf.entries.has(id)) local(id).hidden = hidden;
  changed('waiting');
}

/**
 * Reports whether an entry must wait because the node refused an earlier text in its conversation.
 * The entry might not make sense without that text. Urgent entries never wait.
 */
export const isBehind = (/** @type {Entry} */ e) => !URGENT.includes(e.options.precedence) && [...shelf.entries.values()].some((x) => x.error && x.kind === 'text' && x.to === e.to && x.at < e.at);

/** @param {boolean} large */
const nextToSend = (large) => all().find(([id, e]) => isLarge(e) === large && !e.held && !e.error && !local(id).missing && !isBehind(e));

function scheduleRetry() {
  clearTimeout(timer);
  timer = setTimeout(startLanes, RETRY_MS);
}

const mayRun = () => running && state.me?.id === shelf.holder.user;

function startLanes() {
  for (const large of [false, true]) {
    if (busyLanes.has(large) || !mayRun() || !nextToSend(large)) continue;
    busyLanes.add(large);
    queueMicrotask(() => runLane(large));
  }
}

async function runLane(/** @type {boolean} */ large) {
  try {
    for (let found = nextToSend(large); found && mayRun(); found = nextToSend(large)) {
      const [id, e] = found;
      if (Date.now() - (e.released ?? e.at) > Math.min(MAX_AGE_MS, (e.options.ttl_s ?? Infinity) * 1000)) change([[id, { ...e, held: 'old' }]]);
      else if (state.connection === 'down' || performance.now() < (local(id).elsewhere ?? 0) || !await attempt(id, e)) {
        scheduleRetry();
        return;
      }
    }
  } finally {
    busyLanes.delete(large);
  }
}

/**
 * Returns the entry for a sent file's caption, which takes the file's place in the queue.
 * @param {Entry} e
 * @param {string} file the ID of the file's message
 * @returns {[string, Entry][]}
 */
function captionOf({ caption, to, at, options }, file) {
  return caption ? [[caption.id, { kind: 'text', to, at, released: Date.now(), text: caption.text, options: { ...options, reply_to: file, ...caption.options } }]] : [];
}

/**
 * Tries to send an entry. Returns false if the lane must pause and retry later.
 * @param {string} id
 * @param {Entry} e
 */
async function attempt(id, e) {
  const tabState = local(id);
  const stop = new AbortController();
  const { user } = shelf.holder;
  const heartbeat = setInterval(() => tell({ busy: id, sent: tabState.sent }), HEARTBEAT_MS);
  const progress = (/** @type {number} */ n) => {
    Object.assign(tabState, { sent: n, waits: false });
    changed('waiting');
  };
  tabState.stop = stop;
  if (!e.tried) shelf.change([[id, { ...e, tried: true }]]);
  try {
    const m = await (e.kind === 'text' ? api.call('POST', '/messages', { body: { in: e.to, text: e.text, age_s: ageOf(e), ...e.options }, once: id, user }) : upload(id, e, { user, signal: stop.signal, progress }));
    if (mayRun() && user === shelf.holder.user) sent(m);
    if (e.recalls) await api.recall(e.recalls).catch(() => {}); // the chat then shows both
    // Discard the node's upload only after the entry's removal is stored: until then the send may
    // be repeated.
    if (shelf.entries.has(id)) change([[id, null], ...captionOf(e, m.file?.reduced_copy ?? m.id)]).then(() => discard(id, e, user));
    return true;
  } catch (error) {
    return stop.signal.aborted || handleFailure(id, e, error);
  } finally {
    clearInterval(heartbeat);
    tabState.stop = undefined;
    changed('waiting');
  }
}

/**
 * Records a failed attempt. Returns false if the failure is temporary and the lane must retry.
 * @param {string} id
 * @param {Entry} e
 * @param {any} error
 */
function handleFailure(id, e, error) {
  const tabState = local(id);
  if (error instanceof files.Missing) {
    tabState.missing = true;
    return true;
  }
  const { status, code, message, hint, body } = error;
  const answered = code !== 'unreachable' && code !== 'wrong_offset' && ![401, 502, 503, 504].includes(status);
  if (answered && all().findLast(([, x]) => x.to === e.to)?.[0] === id && tabState.back?.(error)) change([...drafts.unsaved(), [id, null]]);
  else if (answered && status !== 408 && status !== 429) change([[id, { ...e, error: { status, code, message, hint, body } }]]);
  else {
    Object.assign(tabState, { waits: true, back: undefined });
    return false;
  }
  return true;
}

/**
 * Accepts the "unproven" entries: those written without a login, so that anyone who held the device
 * may be their author. They are sent automatically only if the session of that time is still valid,
 * because their author could then have sent messages anyway. Otherwise they are held for the user
 * to confirm.
 */
function adoptUnproven() {
  if (!mayRun() || !state.conversations) return;
  for (const [id, e] of [...shelf.entries]) {
    if (!e.unproven) continue;
    const [kind, which] = String(e.to).split('/');
    const to = kind === 'u' ? withPerson(which) : state.conversations.find((c) => c.id === which)?.in;
    const base = { to: to ?? withPerson(shelf.holder.user), at: Number(e.at) || 0 };
    const held = to && e.stamp === shelf.holder.stamp ? undefined : 'unproven';
    shelf.change([[id, e.kind === 'draft' ? { ...base, ...blankDraft(), kind: 'draft', text: String(e.text) } : { ...base, kind: 'text', text: String(e.text), options: {}, held }]]);
  }
}

/** @param {string[]} addedIds */
function onShelfRead(addedIds) {
  for (const id of addedIds) local(id).elsewhere = performance.now() + RETRY_MS;
  adoptUnproven();
  drafts.restore();
  onEntriesChanged();
}

export function start() {
  running = true;
  onEntriesChanged();
}

export function pause() {
  running = false;
  for (const tabState of locals.values()) tabState.stop?.abort();
}

shelf.onRead(onShelfRead);
on('conversations', () => { if ([...shelf.entries.values()].some((e) => e.unproven)) onShelfRead([]); });
on('connection', () => { changed('waiting'); startLanes(); });
addEventListener('online', startLanes);
hear(({ busy, sent: n }) => {
  if (!busy || !shelf.entries.has(busy) || local(busy).stop) return;
  Object.assign(local(busy), { elsewhere: performance.now() + RETRY_MS, sent: n, missing: false });
  changed('waiting');
  scheduleRetry();
});
