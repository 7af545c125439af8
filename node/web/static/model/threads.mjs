// @ts-check
// Threads: a window of messages for each recently opened conversation. The window moves as the user
// scrolls, so that memory and the DOM do not grow with the conversation.
import * as api from '../lib/api.mjs';
import { answered, changed, state } from './state.mjs';

/** @typedef {import('./state.mjs').Message} Message */
/** @typedef {import('./state.mjs').Thread} Thread */
/** @typedef {{messages?: Message[], more?: boolean, newer?: boolean, at?: string}} Page */

const PAGE_SIZE = 50; // messages requested, and therefore rendered, at once
const WINDOW_SIZE = 300;
const SLACK = 50; // extra messages allowed before the window is trimmed
const MAX_THREADS = 20;

/** @type {WeakSet<Thread>} */
const awaitingReload = new WeakSet();
const PATIENCE_MS = 3000; // out of range, a request fails only when its time is over

/** @type {(conversation: string, where: Record<string, string>, limit: number) => Promise<Page>} */
const fetchPage = (conversation, where, limit) => api.call('GET', `/conversations/${encodeURIComponent(conversation)}/messages?${new URLSearchParams({ ...where, limit: String(limit) })}`);

/**
 * Returns a chat from the phone's store, or null if that lacks the chat or the place to move to.
 * @type {(conversation: string, where: Record<string, string>) => Page | null}
 */
function storedPage(conversation, { around, at }) {
  /** @type {Message[] | undefined} */
  const messages = at ? undefined : state.stored?.(conversation);
  const target = messages?.find((m) => (around === 'unread' ? m.unread : m.id === around));
  return messages && (target || !around || around === 'unread') ? { messages, at: target?.id } : null;
}

/**
 * Requests a page, and takes it from the phone's store if the node is away or slow. A late response
 * then reloads the open conversation.
 * @type {typeof fetchPage}
 */
function fetchOrStored(conversation, where, limit) {
  const stored = state.connection === 'down' && storedPage(conversation, where);
  if (stored) return Promise.resolve(stored);
  const request = fetchPage(conversation, where, limit);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      const page = storedPage(conversation, where);
      if (!page) return;
      resolve(page);
      request.then(reload).catch(() => {}); // the stream or the poll reports a node that is away
    }, PATIENCE_MS);
    request.then(resolve, (e) => {
      const page = api.isAway(e) && storedPage(conversation, where);
      if (page) resolve(page);
      else reject(e);
    }).finally(() => clearTimeout(timer));
  });
}

/**
 * Returns a conversation's thread, creating it if needed, and marks it as the most recently used.
 * @param {string} conversation
 */
export function threadOf(conversation) {
  const thread = state.threads.get(conversation) ?? { messages: [], more: false, newer: false, fresh: false, sight: '', turn: 0 };
  state.threads.delete(conversation);
  state.threads.set(conversation, thread);
  for (const id of state.threads.keys()) if (state.threads.size > MAX_THREADS && id !== state.open) state.threads.delete(id);
  return thread;
}

/**
 * Moves the window. `where` is {} for the newest messages, {around: a message ID or 'unread'} or
 * {at: a time}. Returns the ID of the message that the window moved to ('' for the conversation's
 * end), or null if a later move superseded this one.
 * @param {string} conversation
 * @param {Record<string, string>} [where]
 */
export async function moveTo(conversation, where = {}, limit = PAGE_SIZE, source = fetchOrStored) {
  const thread = threadOf(conversation);
  thread.turn++;
  const turn = thread.turn;
  let at = /** @type {string | null} */ (null);
  const moving = answered(() => source(conversation, where, limit), (p) => {
    if (turn !== thread.turn) return;
    at = p.at ?? '';
    Object.assign(thread, { messages: p.messages ?? [], more: p.more === true, newer: p.newer === true, fresh: true, sight: at });
    changed('thread');
  });
  thread.moving = moving.catch(() => {}).then(() => { if (turn === thread.turn) delete thread.moving; });
  await moving;
  return at;
}

/**
 * Reloads the open conversation at the reading position (`thread.sight`). This is needed after the
 * page has missed events, because any of the messages may have changed.
 */
export async function reload() {
  const { open } = state;
  const thread = state.threads.get(open ?? '');
  if (!open || !thread) return;
  // Wait for a move that is in progress, so that the reload does not override the user's jump.
  if (awaitingReload.has(thread)) return;
  awaitingReload.add(thread);
  while (thread.moving) await thread.moving;
  awaitingReload.delete(thread);
  const toEnd = () => moveTo(open, {}, PAGE_SIZE, thread.fresh ? fetchPage : fetchOrStored);
  if (!thread.sight) await toEnd();
  else await moveTo(open, { around: thread.sight }, 2 * PAGE_SIZE, fetchPage).catch((e) => (e.status === 404 ? toEnd() : Promise.reject(e)));
}

/**
 * Extends the window by one page at one end.
 * @param {string} conversation
 * @param {'before' | 'after'} side
 */
export async function extend(conversation, side) {
  const thread = threadOf(conversation);
  const edge = () => thread.messages.at(side === 'before' ? 0 : -1)?.id;
  const from = edge();
  if (!from) return void await moveTo(conversation);
  return answered(() => fetchPage(conversation, { [side]: from }, PAGE_SIZE), (p) => {
    // If the window has moved during the request, adding these messages would leave a gap.
    if (edge() !== from) return;
    const known = new Set(thread.messages.map((m) => m.id));
    const added = (p.messages ?? []).filter((m) => !known.has(m.id));
    if (side === 'before') Object.assign(thread, { messages: [...added, ...thread.messages], more: p.more === true && added.length > 0 });
    else Object.assign(thread, { messages: [...thread.messages, ...added], newer: p.newer === true && added.length > 0 });
    trimWindow(thread);
    changed('thread');
  }).catch((e) => {
    if (e.status !== 404) throw e;
    // The edge message no longer exists. The next call continues from its neighbour.
    remove((m) => m.id === from);
  });
}

/**
 * Drops the messages farthest from the reading position once the window is too large.
 * @param {Thread} thread
 */
function trimWindow(thread) {
  const n = thread.messages.length;
  if (n <= WINDOW_SIZE + SLACK) return;
  const readingIndex = thread.messages.findIndex((m) => m.id === thread.sight);
  const first = readingIndex < 0 ? n - WINDOW_SIZE : Math.max(0, Math.min(n - WINDOW_SIZE, readingIndex - WINDOW_SIZE / 2));
  thread.messages = thread.messages.slice(first, first + WINDOW_SIZE);
  thread.more ||= first > 0;
  thread.newer ||= first + WINDOW_SIZE < n;
}

/**
 * Reports whether message `a` follows message `b` in the node's order: by `place`, the sort key
 * that the node assigns, and then by ID.
 * @param {Message} a
 * @param {Message} b
 */
const sortsAfter = (a, b) => (a.place === b.place ? Boolean(a.place) && a.id > b.id : String(a.place) > String(b.place));

/**
 * Returns the key shared by all updates of one live position, or '' for other messages.
 * @param {Message} m
 */
export const liveKey = (m) => (m.location?.live ? `${m.in} ${m.from?.id} ${m.location.device}` : '');

/**
 * Reports whether live position `a` supersedes `b`. The updates of one share have the same place.
 * @type {(a: Message, b: Message) => boolean}
 */
const isLaterUpdate = (a, b) => (a.place === b.place ? sharedFor(a) > sharedFor(b) : sortsAfter(a, b));
const sharedFor = (/** @type {Message} */ m) => Date.parse(m.sent) - Date.parse(m.began ?? m.sent);

/**
 * Inserts or replaces a message in the node's order, if it falls within the window. An update of a
 * live position replaces the previous update.
 * @param {Message} m
 */
export function put(m) {
  const thread = state.threads.get(m.conversation);
  if (!thread) return;
  const { messages } = thread;
  const replaced = liveKey(m) ? messages.findIndex((x) => x.id !== m.id && liveKey(x) === liveKey(m)) : -1;
  if (replaced >= 0 && isLaterUpdate(messages[replaced], m)) return;
  const i = replaced >= 0 ? replaced : messages.findIndex((x) => x.id === m.id);
  if (i >= 0 && messages[i].place === m.place) messages[i] = m;
  else {
    if (i >= 0) messages.splice(i, 1);
    const at = messages.findLastIndex((x) => !sortsAfter(x, m)) + 1;
    const outside = (at === 0 && thread.more) || (at === messages.length && thread.newer);
    if (!outside) messages.splice(at, 0, m);
    trimWindow(thread);
  }
  changed('thread');
}

/**
 * Updates the quote in all replies to a message, so that no quote outlives the original text.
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

/**
 * Removes the matching messages from all threads.
 * @param {(m: Message) => boolean} isGone
 */
export function remove(isGone) {
  for (const thread of state.threads.values()) thread.messages = thread.messages.filter((m) => !isGone(m));
  changed('thread');
}

/**
 * Returns the loaded message with an ID, or null.
 * @param {string} id
 */
export function held(id) {
  for (const { messages } of [...state.threads.values(), { messages: state.failures }]) {
    const m = messages.find((x) => x.id === id);
    if (m) return m;
  }
  return null;
}
