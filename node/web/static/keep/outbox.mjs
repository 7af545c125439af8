// @ts-check
// What was sent here and is not at the node yet. It goes by itself and in order: texts
// and small files in one lane, large files in another.
//
// An entry's id is its Idempotency-Key, so two tabs that both send it do no harm. A tab
// that sends says so, and the others leave it to that one.
import * as api from '../lib/api.mjs';
import { withPerson } from '../lib/conversation.mjs';
import { blankDraft, changed, on, sent, state } from '../model.mjs';
import * as drafts from './drafts.mjs';
import * as files from './files.mjs';
import * as shelf from './shelf.mjs';
import { hear, tell } from './store.mjs';
import { discard, isLarge, upload } from './upload.mjs';

const AGAIN_MS = 3000; // after a failure, and after another tab's last word
const BUSY_MS = 700; // between such words
const OLDEST_MS = 24 * 3600e3; // an older one would pass for news, so its writer is asked
const URGENT = ['flash', 'immediate'];

/** @typedef {shelf.Entry} Entry */
/**
 * What only this tab knows of an entry. back takes a refused text, if it can.
 * @typedef {{sent?: number, stop?: AbortController, elsewhere?: number, waits?: boolean, missing?: boolean, hidden?: boolean,
 *   back?: (error: any) => boolean}} Local
 */

/** @type {Map<string, Local>} */
const locals = new Map();
let running = false;
/** @type {Set<boolean>} */
const busyLanes = new Set();
let timer = 0;

export function local(/** @type {string} */ id) {
  if (!locals.has(id)) locals.set(id, {});
  return /** @type {Local} */ (locals.get(id));
}

/** All that waits, in the order in which it was written. */
export const all = () => [...shelf.entries].filter(([, e]) => e.kind !== 'draft' && !e.unproven).sort(([, a], [, b]) => a.at - b.at);

const stamp = () => Math.max(Date.now(), (all().at(-1)?.[1].at ?? 0) + 1);

/** @param {[string, Entry | null][]} list */
function change(list) {
  const stored = shelf.change(list);
  settle();
  return stored;
}

/** Follows a change of the entries. */
function settle() {
  for (const [id, l] of locals) {
    if (shelf.entries.has(id)) continue;
    l.stop?.abort();
    locals.delete(id);
  }
  files.tidy();
  const unsent = new Map();
  for (const [, e] of all()) unsent.set(e.to, (unsent.get(e.to) ?? 0) + 1);
  state.unsent = unsent;
  changed('waiting');
  pump();
}

/**
 * Takes a text. The draft that it came from ends in the same write.
 * @param {string} to
 * @param {string} text
 * @param {object} options further fields of the request
 * @param {Local['back']} back
 */
export function addText(to, text, options, back) {
  const id = api.newKey();
  local(id).back = back;
  change([...drafts.unsaved(), [id, { kind: 'text', to, at: stamp(), text, options }]]);
}

/**
 * Takes a file. With held it waits for a word of the user. The entry that it replaces
 * ends once this one is safe.
 * @param {string} to
 * @param {File} file
 * @param {{options: object, held?: string, hidden?: boolean, replaces?: string, caption?: Entry['caption']}} how
 */
export function addFile(to, file, { options, held, hidden, replaces, caption }) {
  const id = api.newKey();
  local(id).hidden = hidden;
  shelf.change([[id, { kind: 'file', to, at: stamp(), name: file.name, size: file.size, type: file.type, modified: file.lastModified, options, held, caption }]]);
  const copied = files.take(id, file);
  if (replaces) {
    local(replaces).hidden = true;
    Promise.resolve(copied).then(() => remove(replaces));
  }
  settle();
  return id;
}

/** Ends an entry without sending it. */
export function remove(/** @type {string} */ id) {
  const e = shelf.entries.get(id);
  if (!e) return;
  change([[id, null]]);
  if (e.tried) discard(id, e, shelf.holder.user);
}

/** Lets one go that was held or refused. */
export function release(/** @type {string} */ id) {
  const e = shelf.entries.get(id);
  local(id).missing = false;
  if (e) change([[id, { ...e, held: undefined, error: undefined, released: Date.now() }]]);
}

/** Shows or hides a row. */
export function hide(/** @type {string} */ id, /** @type {boolean} */ hidden) {
  if (shelf.entries.has(id)) local(id).hidden = hidden;
  changed('waiting');
}

/** Whether an earlier text to the same people was refused: what follows may build on it. */
export const isBehind = (/** @type {Entry} */ e) => !URGENT.includes(e.options.precedence) && [...shelf.entries.values()].some((x) => x.error && x.kind === 'text' && x.to === e.to && x.at < e.at);

/** @param {boolean} large */
const next = (large) => all().find(([id, e]) => isLarge(e) === large && !e.held && !e.error && !local(id).missing && !isBehind(e));

function later() {
  clearTimeout(timer);
  timer = setTimeout(pump, AGAIN_MS);
}

const mayRun = () => running && state.me?.id === shelf.holder.user;

function pump() {
  for (const large of [false, true]) {
    if (busyLanes.has(large) || !mayRun() || !next(large)) continue;
    busyLanes.add(large);
    queueMicrotask(() => lane(large));
  }
}

async function lane(/** @type {boolean} */ large) {
  try {
    for (let found = next(large); found && mayRun(); found = next(large)) {
      const [id, e] = found;
      if (Date.now() - (e.released ?? e.at) > Math.min(OLDEST_MS, (e.options.ttl_s ?? Infinity) * 1000)) change([[id, { ...e, held: 'old' }]]);
      else if (state.connection === 'down' || performance.now() < (local(id).elsewhere ?? 0) || !await attempt(id, e)) {
        later();
        return;
      }
    }
  } finally {
    busyLanes.delete(large);
  }
}

/**
 * The text that takes a sent file's place in the queue.
 * @param {Entry} e
 * @param {string} file the id of its message
 * @returns {[string, Entry][]}
 */
function captionOf({ caption, to, at, options }, file) {
  return caption ? [[caption.id, { kind: 'text', to, at, released: Date.now(), text: caption.text, options: { ...options, reply_to: file, ...caption.options } }]] : [];
}

/**
 * Tells whether the lane goes on.
 * @param {string} id
 * @param {Entry} e
 */
async function attempt(id, e) {
  const [l, stop, { user }] = [local(id), new AbortController(), shelf.holder];
  const beat = setInterval(() => tell({ busy: id, sent: l.sent }), BUSY_MS);
  const progress = (/** @type {number} */ n) => {
    Object.assign(l, { sent: n, waits: false });
    changed('waiting');
  };
  l.stop = stop;
  if (!e.tried) shelf.change([[id, { ...e, tried: true }]]);
  try {
    const m = await (e.kind === 'text' ? api.call('POST', '/messages', { body: { in: e.to, text: e.text, ...e.options }, once: id, user }) : upload(id, e, { user, signal: stop.signal, progress }));
    if (mayRun() && user === shelf.holder.user) sent(m);
    if (shelf.entries.has(id)) change([[id, null], ...captionOf(e, m.id)]).then(() => discard(id, e, user)); // until then it can be repeated
    return true;
  } catch (error) {
    return stop.signal.aborted || failed(id, e, error);
  } finally {
    clearInterval(beat);
    l.stop = undefined;
    changed('waiting');
  }
}

/**
 * @param {string} id
 * @param {Entry} e
 * @param {any} error
 */
function failed(id, e, error) {
  const l = local(id);
  if (error instanceof files.Missing) {
    l.missing = true;
    return true;
  }
  const { status, code, message, hint, body } = error;
  const answered = code !== 'unreachable' && code !== 'wrong_offset' && ![401, 502, 503, 504].includes(status);
  if (answered && all().findLast(([, x]) => x.to === e.to)?.[0] === id && l.back?.(error)) change([...drafts.unsaved(), [id, null]]);
  else if (answered && status !== 408 && status !== 429) change([[id, { ...e, error: { status, code, message, hint, body } }]]);
  else {
    Object.assign(l, { waits: true, back: undefined });
    return false;
  }
  return true;
}

/**
 * Takes in what was written without a login. It goes by itself only if the session of
 * then still stands: whoever held the device could have sent it anyway.
 */
function adopt() {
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

/** @param {string[]} fresh */
function reread(fresh) {
  for (const id of fresh) local(id).elsewhere = performance.now() + AGAIN_MS;
  adopt();
  drafts.restore();
  settle();
}

export function start() {
  running = true;
  settle();
}

export function pause() {
  running = false;
  for (const l of locals.values()) l.stop?.abort();
}

shelf.onRead(reread);
on('conversations', () => { if ([...shelf.entries.values()].some((e) => e.unproven)) reread([]); });
on('connection', () => { changed('waiting'); pump(); });
addEventListener('online', pump);
hear(({ busy, sent: n }) => {
  if (!busy || !shelf.entries.has(busy) || local(busy).stop) return;
  Object.assign(local(busy), { elsewhere: performance.now() + AGAIN_MS, sent: n, missing: false });
  changed('waiting');
  later();
});
