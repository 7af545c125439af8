// @ts-check
// Applies a new, changed or deleted message everywhere that shows it, without fetching any list:
// its thread, its conversation's row, the failures list and the files list.
import * as api from '../lib/api.mjs';
import { soon } from './refresh.mjs';
import { conversationIn, putRow } from './rows.mjs';
import { changed, happen, isOwn, state } from './state.mjs';
import { held, put, remove, requote, threadOf } from './threads.mjs';

/** @typedef {import('./state.mjs').Message} Message */
/** @typedef {import('./state.mjs').Row} Row */

const HALTED_STATES = ['failed', 'expired', 'waiting-for-keys'];

/** @param {Message} m */
const isHalted = (m) => isOwn(m) && HALTED_STATES.includes(m.state) && !m.dismissed;

/** Returns the user's messages that failed, expired or wait for keys, and are not dismissed. */
export const stuck = () => state.failures.filter(isHalted);

/**
 * Applies a message from an API response or an event.
 * @param {Message} m
 */
export function take(m) {
  if (typeof m?.id !== 'string') return;
  happen(() => {
    put(m);
    requote(m.id, m.unread && m.burn_s ? '' : m.text ?? m.file?.name);
    const row = conversationIn(m.in);
    if (row?.last?.id === m.id) putRow({ ...row, last: m });
    if (updateList(state.failures, m, isHalted(m), state.failures.length)) changed('failures');
    if (state.files && updateList(state.files.messages, m, m.type === 'file' && Boolean(m.file), placeAmongFiles(m))) changed('files');
  });
}

/**
 * Replaces a message in a list, or removes it if it does not belong. A new message is inserted at
 * index, unless that is -1. Returns true if the message was in the list or belongs there.
 * @param {Message[]} messages
 * @param {Message} m
 * @param {boolean} belongs
 * @param {number} index
 */
function updateList(messages, m, belongs, index) {
  const i = messages.findIndex((x) => x.id === m.id);
  if (i >= 0) messages.splice(i, 1, ...(belongs ? [m] : []));
  else if (belongs && index >= 0) messages.splice(index, 0, m);
  return i >= 0 || belongs;
}

/** @param {Message} m */
function placeAmongFiles(m) {
  const { messages, more } = /** @type {{messages: Message[], more: boolean}} */ (state.files);
  const i = messages.findIndex((x) => Date.parse(x.sent) <= Date.parse(m.sent));
  return i < 0 && !more ? messages.length : i;
}

/**
 * Applies the conversation row from an event or a response. Without a row, it reloads the list.
 * @param {Row | undefined} row
 * @param {{newest?: boolean, told?: boolean}} [how] newest: see putRow. told: the row is from a response, and is ignored while the event stream delivers the same in order
 */
export function takeRow(row, { newest = false, told = false } = {}) {
  if (told && state.connection === 'live') return;
  if (typeof row?.id === 'string') happen(() => putRow(row, newest));
  else soon('conversations');
}

/**
 * Handles a message event. The event includes the conversation's row if that may have changed.
 * @param {string} type
 * @param {Message} data
 */
export function onMessage(type, { row, is_last: last, ...rest }) {
  const m = /** @type {Message} */ (rest);
  take(m);
  if (row || type === 'message') takeRow(last ? { ...row, last: m } : row, { newest: type === 'message' && last });
}

/**
 * Shows a message that was just sent, unless an event has already delivered a newer version.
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
 * @param {(m: Message) => boolean} isGone
 */
export function drop(isGone) {
  happen(() => {
    remove(isGone);
    state.failures = state.failures.filter((m) => !isGone(m));
    if (state.files) state.files.messages = state.files.messages.filter((/** @type {Message} */ m) => !isGone(m));
    changed('failures', 'files');
  });
}

/** @param {string} id */
export function dropMessage(id) {
  drop((m) => m.id === id);
  happen(() => requote(id, ''));
}

/**
 * Retries, recalls or dismisses a message.
 * @param {'retry' | 'recall' | 'dismiss'} action
 * @param {string} id
 */
export async function act(action, id) {
  const before = held(id);
  const m = await api[action](id);
  // Otherwise an event came first, and may be newer.
  if (held(id) === before) take(m);
  return m;
}
