// @ts-check
// A message that is new, changed or gone, in all places that show it: its thread,
// its conversation's row, the failures and the files. No list is fetched for it.
import * as api from '../lib/api.mjs';
import { soon } from './refresh.mjs';
import { conversationIn, putRow } from './rows.mjs';
import { changed, happen, isOwn, state } from './state.mjs';
import { held, put, remove, requote, threadOf } from './threads.mjs';

/** @typedef {import('./state.mjs').Message} Message */
/** @typedef {import('./state.mjs').Row} Row */

const HALTED = ['failed', 'expired', 'waiting-for-keys'];

/** @param {Message} m */
const halted = (m) => isOwn(m) && HALTED.includes(m.state) && !m.dismissed;

/** The messages that do not go on now and were not put aside. */
export const stuck = () => state.failures.filter(halted);

/**
 * Shows a message as a call has answered it.
 * @param {Message} m
 */
export function take(m) {
  if (typeof m?.id !== 'string') return;
  happen(() => {
    put(m);
    requote(m.id, m.unread && m.burn_s ? '' : m.text ?? m.file?.name);
    const row = conversationIn(m.in);
    if (row?.last?.id === m.id) putRow({ ...row, last: m });
    if (list(state.failures, m, halted(m), state.failures.length)) changed('failures');
    if (state.files && list(state.files.messages, m, m.type === 'file' && Boolean(m.file), placeAmongFiles(m))) changed('files');
  });
}

/**
 * Replaces a message in a list, takes it out, or adds it at a place that is not -1. Returns whether it did any.
 * @param {Message[]} messages
 * @param {Message} m
 * @param {boolean} belongs
 * @param {number} place
 */
function list(messages, m, belongs, place) {
  const i = messages.findIndex((x) => x.id === m.id);
  if (i >= 0) messages.splice(i, 1, ...(belongs ? [m] : []));
  else if (belongs && place >= 0) messages.splice(place, 0, m);
  return i >= 0 || belongs;
}

/** @param {Message} m */
function placeAmongFiles(m) {
  const { messages, more } = /** @type {{messages: Message[], more: boolean}} */ (state.files);
  const i = messages.findIndex((x) => Date.parse(x.sent) <= Date.parse(m.sent));
  return i < 0 && !more ? messages.length : i;
}

/**
 * Takes the row that came with an event or an answer; without one the list is asked for.
 * @param {Row | undefined} row
 * @param {{newest?: boolean, told?: boolean}} [how] newest: see putRow. told: it is of an answer, and the stream tells the same in its order
 */
export function takeRow(row, { newest = false, told = false } = {}) {
  if (told && state.connection === 'live') return;
  if (typeof row?.id === 'string') happen(() => putRow(row, newest));
  else soon('conversations');
}

/**
 * Takes the event of a message. It has its conversation's row if that may have changed.
 * @param {string} type
 * @param {Message} data
 */
export function onMessage(type, { row, is_last: last, ...rest }) {
  const m = /** @type {Message} */ (rest);
  take(m);
  if (row || type === 'message') takeRow(last ? { ...row, last: m } : row, { newest: type === 'message' && last });
}

/**
 * Shows at once what a call has sent. What events told of it meanwhile is newer.
 * @param {Message} m
 */
export function sent(m) {
  if (!m?.conversation) return m;
  threadOf(m.conversation);
  if (!held(m.id) && conversationIn(m.in)?.last?.id !== m.id) take(m);
  if (state.connection !== 'live') soon('conversations');
  return m;
}

/**
 * Forgets messages that the user has deleted.
 * @param {(m: Message) => boolean} gone
 */
export function drop(gone) {
  happen(() => {
    remove(gone);
    state.failures = state.failures.filter((m) => !gone(m));
    if (state.files) state.files.messages = state.files.messages.filter((/** @type {Message} */ m) => !gone(m));
    changed('failures', 'files');
  });
}

/** @param {string} id */
export function dropMessage(id) {
  drop((m) => m.id === id);
  happen(() => requote(id, ''));
}

/**
 * Retries, recalls or dismisses.
 * @param {'retry' | 'recall' | 'dismiss'} action
 * @param {string} id
 */
export async function act(action, id) {
  const before = held(id);
  const m = await api[action](id);
  if (held(id) === before) take(m); // else an event was faster, and may be newer
  return m;
}
