// @ts-check
// A window into each conversation that was open lately. It moves with the reader,
// so that memory and the document do not grow with the conversation.
import * as api from '../lib/api.mjs';
import { answered, changed, state } from './state.mjs';

/** @typedef {import('./state.mjs').Message} Message */
/** @typedef {import('./state.mjs').Thread} Thread */
/** @typedef {{messages?: Message[], more?: boolean, newer?: boolean, at?: string}} Page */

const STEP = 50; // messages asked for, and so drawn, at once
const KEPT = 300;
const SLACK = 50; // so many more may gather before the window is cut
const THREADS = 20;

/**
 * @param {string} conversation
 * @param {Record<string, string>} where
 * @param {number} limit
 * @returns {Promise<Page>}
 */
async function page(conversation, where, limit) {
  const copy = () => !where.before && !where.after && state.recent?.(conversation);
  if (state.connection === 'down' && !state.threads.get(conversation)?.fresh && copy()) return { messages: copy() };
  return api.call('GET', `/conversations/${encodeURIComponent(conversation)}/messages?${new URLSearchParams({ ...where, limit: String(limit) })}`)
    .catch((e) => (e.code === 'unreachable' && (state.copiedAt || !state.threads.get(conversation)?.fresh) && copy() ? { messages: copy() } : Promise.reject(e)));
}

/**
 * The thread of a conversation, which is from now on the last to be dropped.
 * @param {string} conversation
 */
export function threadOf(conversation) {
  const thread = state.threads.get(conversation) ?? { messages: [], more: false, newer: false, fresh: false, sight: '', turn: 0 };
  state.threads.delete(conversation);
  state.threads.set(conversation, thread);
  for (const id of state.threads.keys()) if (state.threads.size > THREADS && id !== state.open) state.threads.delete(id);
  return thread;
}

/**
 * Moves the window: to the newest messages, or {around: a message or 'unread'}, or {at: a time}.
 * Returns the id of the message that it is at ('' for the end), null when a later move overtook it.
 * @param {string} conversation
 * @param {Record<string, string>} [where]
 */
export async function moveTo(conversation, where = {}, limit = STEP) {
  const thread = threadOf(conversation);
  const mine = ++thread.turn;
  let at = /** @type {string | null} */ (null);
  const moving = answered(() => page(conversation, where, limit), (p) => {
    if (mine !== thread.turn) return;
    at = p.at ?? '';
    Object.assign(thread, { messages: p.messages ?? [], more: p.more === true, newer: p.newer === true, fresh: true, sight: at });
    changed('thread');
  });
  thread.moving = moving.catch(() => {}).then(() => { if (mine === thread.turn) delete thread.moving; });
  await moving;
  return at;
}

/** Takes the open conversation anew where its reader is: after a gap any of its messages may have changed. */
export async function reload() {
  const { open } = state;
  const thread = state.threads.get(open ?? '');
  if (!open || !thread) return;
  while (thread.moving) await thread.moving; // it must not overtake a jump of the reader
  if (!thread.sight) await moveTo(open);
  else await moveTo(open, { around: thread.sight }, 2 * STEP).catch((e) => (e.status === 404 ? moveTo(open) : Promise.reject(e)));
}

/**
 * Adds the messages next to the window at one of its ends.
 * @param {string} conversation
 * @param {'before' | 'after'} side
 */
export async function extend(conversation, side) {
  const thread = threadOf(conversation);
  const edge = () => thread.messages.at(side === 'before' ? 0 : -1)?.id;
  const from = edge();
  if (!from) return void await moveTo(conversation);
  return answered(() => page(conversation, { [side]: from }, STEP), (p) => {
    if (edge() !== from) return; // the window has moved: these would leave a gap
    const known = new Set(thread.messages.map((m) => m.id));
    const added = (p.messages ?? []).filter((m) => !known.has(m.id));
    if (side === 'before') Object.assign(thread, { messages: [...added, ...thread.messages], more: p.more === true && added.length > 0 });
    else Object.assign(thread, { messages: [...thread.messages, ...added], newer: p.newer === true && added.length > 0 });
    cut(thread);
    changed('thread');
  }).catch((e) => {
    if (e.status !== 404) throw e;
    remove((m) => m.id === from); // it has ended; the next step goes on from its neighbour
  });
}

/**
 * Drops what is farthest from the reader.
 * @param {Thread} thread
 */
function cut(thread) {
  const n = thread.messages.length;
  if (n <= KEPT + SLACK) return;
  const seen = thread.messages.findIndex((m) => m.id === thread.sight);
  const first = seen < 0 ? n - KEPT : Math.max(0, Math.min(n - KEPT, seen - KEPT / 2));
  thread.messages = thread.messages.slice(first, first + KEPT);
  thread.more ||= first > 0;
  thread.newer ||= first + KEPT < n;
}

/**
 * The node's order: by place, then by id.
 * @param {Message} a
 * @param {Message} b
 */
const later = (a, b) => (a.place === b.place ? Boolean(a.place) && a.id > b.id : String(a.place) > String(b.place));

/** What the updates of a live position have in common; '' for other messages. @param {Message} m */
const liveKey = (m) => (m.location?.live ? `${m.in} ${m.from?.id} ${m.location.device}` : '');

/**
 * Puts a message where the node's order has it, if that is within the window.
 * @param {Message} m
 */
export function put(m) {
  const thread = state.threads.get(m.conversation);
  if (!thread) return;
  const { messages } = thread;
  const replaced = liveKey(m) ? messages.findIndex((x) => x.id !== m.id && liveKey(x) === liveKey(m)) : -1;
  if (replaced >= 0 && later(messages[replaced], m)) return;
  if (replaced >= 0) messages.splice(replaced, 1);
  const i = messages.findIndex((x) => x.id === m.id);
  if (i >= 0 && messages[i].place === m.place) messages[i] = m;
  else {
    if (i >= 0) messages.splice(i, 1);
    const at = messages.findLastIndex((x) => !later(x, m)) + 1;
    const outside = (at === 0 && thread.more) || (at === messages.length && thread.newer);
    if (!outside) messages.splice(at, 0, m);
    cut(thread);
  }
  changed('thread');
}

/**
 * Gives the replies to a message its words of now, so that no quote outlives them.
 * @param {string} id
 * @param {string | undefined} text
 */
export function requote(id, text) {
  for (const { messages } of state.threads.values()) {
    messages.forEach((x, i) => {
      if (x.reply_to?.id !== id || x.reply_to.text === text) return;
      messages[i] = { ...x, reply_to: { ...x.reply_to, text } };
      changed('thread');
    });
  }
}

/** @param {(m: Message) => boolean} gone */
export function remove(gone) {
  for (const thread of state.threads.values()) thread.messages = thread.messages.filter((m) => !gone(m));
  changed('thread');
}

/**
 * The newest that the page knows of a message.
 * @param {string} id
 */
export function held(id) {
  for (const { messages } of [...state.threads.values(), { messages: state.failures }]) {
    const m = messages.find((x) => x.id === id);
    if (m) return m;
  }
  return null;
}
