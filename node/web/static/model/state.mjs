// @ts-check
// The page's in-memory state, and the observers that are notified when it changes. Observers
// subscribe to topics. A topic is a name for a part of the state, such as 'conversations'.
//
// The state is updated both by responses to requests and by events that the node pushes. happen()
// and answered() keep a slow response from undoing a newer event.

/** @typedef {{id: string, name?: string}} Person */
/**
 * A message, as in API.md. It is immutable: an update replaces it.
 * @typedef {{id: string, in: string, conversation: string, type: string, state: string, from: Person, outgoing: boolean,
 *   sent: string, place?: string, text?: string, unread?: boolean} & Record<string, any>} Message
 */
/**
 * A conversation's row in the conversation list. Like a Message, it is immutable. In a muted
 * conversation, `loud` counts the unread messages that still call for attention.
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
 * @property {string} sight the ID of the message that the user is reading, or '' if the user is at the conversation's end
 * @property {number} turn counts the window's moves (jumps to another position), so that the response to an earlier move can be dropped
 * @property {Promise<unknown>} [moving] the move that is in progress
 */
/**
 * @typedef {{me: Person | null, conversations: Row[] | null, failures: Message[], threads: Map<string, Thread>, open: string | null,
 *   drafts: Map<string, any>, unsent: Map<string, number>} & Record<string, any>} State
 */

/**
 * Returns the initial state, in which nobody is logged in and nothing is loaded.
 * @returns {State}
 */
export const blank = () => ({
  me: null, status: null, banner: null, silentWatch: false, version: null, outdated: false,
  connection: 'connecting', // or 'live', 'polling', 'down'
  conversations: null, users: null, calls: null, nodes: null, contacts: null, files: null, failures: [], policy: null, archive: null, announcements: [],
  threads: new Map(), // by the conversation's id
  drafts: new Map(), // by conversation address; see lib/conversation.mjs
  unsent: new Map(), // by address: the number of messages and files in the outbox
  open: null, // the conversation on the screen
  stored: null, // a function that returns a chat's messages from the phone's store
  copiedAt: null, // while the node is away, the time of the last contact
  nodeLocked: false, // it is away because its storage is locked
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
 * One journal for each request in flight. A journal lists the changes that events have made since
 * its request was sent.
 * @type {Set<(() => void)[]>}
 */
const journals = new Set();

/**
 * Applies a change that comes from an event, and records the change in the journal of every request
 * in flight. The change must be idempotent, because the function answered() runs it again after
 * applying each of those requests' responses.
 * @param {() => void} change
 */
export function happen(change) {
  change();
  for (const journal of journals) journal.push(change);
}

/**
 * Sends a request and passes its response to `apply`, unless the logged-in user has changed
 * meanwhile. Events that arrived during the request may be newer than the response, so the changes
 * that happen() has recorded for them are then applied again.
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
