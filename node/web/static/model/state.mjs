// @ts-check
// What the page knows, and who is told when it changes. All of it lives in memory.

/** @typedef {{id: string, name?: string}} Person */
/**
 * A message as API.md has it. It is never changed: another takes its place.
 * @typedef {{id: string, in: string, conversation: string, type: string, state: string, from: Person, outgoing: boolean,
 *   sent: string, place?: string, text?: string, unread?: boolean} & Record<string, any>} Message
 */
/**
 * A conversation in the list. It is never changed either.
 * @typedef {{id: string, in: string, with: Person, last: Message | null, unread: number, loud?: number, muted?: boolean,
 *   pinned?: boolean, marked_unread?: boolean}} Row
 */
/**
 * The part of a conversation that is held: messages without a gap, in the node's order.
 * @typedef {object} Thread
 * @property {Message[]} messages
 * @property {boolean} more there are earlier ones
 * @property {boolean} newer there are later ones
 * @property {boolean} fresh the node has been asked
 * @property {string} sight the message that the reader is at, '' at the end
 * @property {number} turn counts the moves
 * @property {Promise<unknown>} [moving] the one that is on its way
 */
/**
 * @typedef {{me: Person | null, conversations: Row[] | null, failures: Message[], threads: Map<string, Thread>, open: string | null,
 *   drafts: Map<string, any>, unsent: Map<string, number>} & Record<string, any>} State
 */

/** @returns {State} */
export const blank = () => ({
  me: null, status: null, banner: null, silentWatch: false, version: null, outdated: false,
  connection: 'connecting', // live, polling, down
  conversations: null, users: null, calls: null, nodes: null, contacts: null, files: null, failures: [], policy: null, archive: null,
  threads: new Map(), // by the conversation's id
  drafts: new Map(), // by what is written to, see lib/conversation.mjs
  unsent: new Map(), // the same: how many messages and files are not at the node yet
  open: null, // the conversation on the screen
  recent: null, copiedAt: null, // gives a chat's messages from the offline copy; that copy's time, if the page was opened from it
});

export const state = blank();

/** @type {Map<string, Set<(topic: string) => void>>} */
const observers = new Map();
/** @type {Set<string>} */
const pending = new Set();

/**
 * Calls fn after one of the topics changed. Returns a function that ends it.
 * @param {string | string[]} topics
 * @param {(topic: string) => void} fn
 */
export function on(topics, fn) {
  const all = [topics].flat();
  for (const topic of all) observers.set(topic, (observers.get(topic) ?? new Set()).add(fn));
  return () => all.forEach((topic) => observers.get(topic)?.delete(fn));
}

/**
 * Tells the observers of topics that something changed.
 * @param {string[]} topics
 */
export function changed(...topics) {
  if (pending.size === 0) setTimeout(flush, 0);
  topics.forEach((x) => pending.add(x));
}

function flush() {
  const topics = [...pending];
  pending.clear();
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

/** @type {Set<(() => void)[]>} */
const journals = new Set();

/**
 * Makes the change that an event tells of. It must do no harm when made twice, see answered.
 * @param {() => void} change
 */
export function happen(change) {
  change();
  for (const journal of journals) journal.push(change);
}

/**
 * Asks the node and takes its answer, unless somebody else has logged in since. What
 * events told meanwhile may be newer than the answer, so it happens once more.
 * @template T
 * @param {() => Promise<T>} ask
 * @param {(answer: T) => void} take
 */
export async function answered(ask, take) {
  const { me } = state;
  /** @type {(() => void)[]} */
  const journal = [];
  journals.add(journal);
  const answer = await ask().finally(() => journals.delete(journal));
  if (!me || state.me !== me) return;
  take(answer);
  journal.forEach((change) => change());
}
