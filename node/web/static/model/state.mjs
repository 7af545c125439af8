// @ts-check
// The page's in-memory state, and the observers that are notified of changes by topic.

/** @typedef {{id: string, name?: string}} Person */
/**
 * A message, as in API.md. It is immutable: an update replaces it.
 * @typedef {{id: string, in: string, conversation: string, type: string, state: string, from: Person, outgoing: boolean,
 *   sent: string, place?: string, text?: string, unread?: boolean} & Record<string, any>} Message
 */
/**
 * A conversation's row in the list. It is immutable too.
 * @typedef {{id: string, in: string, with: Person, last: Message | null, unread: number, loud?: number, muted?: boolean,
 *   pinned?: boolean, marked_unread?: boolean}} Row
 */
/**
 * The loaded window of a conversation: consecutive messages in the node's order.
 * @typedef {object} Thread
 * @property {Message[]} messages
 * @property {boolean} more earlier messages exist
 * @property {boolean} newer later messages exist
 * @property {boolean} fresh the window has been loaded
 * @property {string} sight the ID of the message that the user is reading; '' at the end
 * @property {number} turn counts the moves of the window, so that stale responses can be dropped
 * @property {Promise<unknown>} [moving] the move that is in progress
 */
/**
 * @typedef {{me: Person | null, conversations: Row[] | null, failures: Message[], threads: Map<string, Thread>, open: string | null,
 *   drafts: Map<string, any>, unsent: Map<string, number>} & Record<string, any>} State
 */

/** @returns {State} */
export const blank = () => ({
  me: null, status: null, banner: null, silentWatch: false, version: null, outdated: false,
  connection: 'connecting', // or 'live', 'polling', 'down'
  conversations: null, users: null, calls: null, nodes: null, contacts: null, files: null, failures: [], policy: null, archive: null,
  threads: new Map(), // by the conversation's id
  drafts: new Map(), // by conversation address; see lib/conversation.mjs
  unsent: new Map(), // by address: the number of messages and files in the outbox
  open: null, // the conversation on the screen
  recent: null, // a function that returns a chat's messages from the offline copy
  copiedAt: null, // the offline copy's time, if the page was opened from it
});

export const state = blank();

/** @type {Map<string, Set<(topic: string) => void>>} */
const observers = new Map();
/** @type {Set<string>} */
const changedTopics = new Set();

/**
 * Calls fn after any of the topics has changed. Returns a function that unsubscribes.
 * @param {string | string[]} topics
 * @param {(topic: string) => void} fn
 */
export function on(topics, fn) {
  const all = [topics].flat();
  for (const topic of all) observers.set(topic, (observers.get(topic) ?? new Set()).add(fn));
  return () => all.forEach((topic) => observers.get(topic)?.delete(fn));
}

/**
 * Notifies the topics' observers. Notifications are batched and run in a later task.
 * @param {string[]} topics
 */
export function changed(...topics) {
  if (changedTopics.size === 0) setTimeout(flush, 0);
  topics.forEach((x) => changedTopics.add(x));
}

function flush() {
  const topics = [...changedTopics];
  changedTopics.clear();
  const called = new Set();
  for (const topic of topics) {
    for (const fn of observers.get(topic) ?? []) {
      if (called.has(fn)) continue;
      called.add(fn);
      fn(topic);
    }
  }
}

/**
 * Whether the user sent the message.
 * @param {any} m
 * @returns {boolean}
 */
export const isOwn = (m) => m.outgoing ?? m.from?.id === state.me?.id;

/**
 * For each request in flight, the changes that events have made since it was sent.
 * @type {Set<(() => void)[]>}
 */
const journals = new Set();

/**
 * Applies a change from an event. The change must be idempotent, because answered replays it.
 * @param {() => void} change
 */
export function happen(change) {
  change();
  for (const journal of journals) journal.push(change);
}

/**
 * Sends a request and applies its response, unless the logged-in user has changed meanwhile. Events
 * that arrived during the request may be newer than the response, so their changes are then
 * replayed.
 * @template T
 * @param {() => Promise<T>} request
 * @param {(answer: T) => void} apply
 */
export async function answered(request, apply) {
  const { me } = state;
  /** @type {(() => void)[]} */
  const journal = [];
  journals.add(journal);
  const answer = await request().finally(() => journals.delete(journal));
  if (!me || state.me !== me) return;
  apply(answer);
  journal.forEach((change) => change());
}
