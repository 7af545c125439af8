// @ts-check
// Confirms to the node which messages and emergencies the phone's store holds, for their senders' ticks.
import { call, isAway } from '../lib/api.mjs';

const GATHER_MS = 200; // with the store's write, well within the 2 s after which the node sends its delivery receipt
const RETRY_MS = 5000;
const AT_ONCE = 200;
const REMEMBERED = 10000; // a repeated confirmation is harmless

/** @type {Set<string>} */
const known = new Set();
/** @type {string[]} */
let queue = [];
let timer = 0;
let running = false;

async function send() {
  const mine = queue;
  const ids = queue.slice(0, AT_ONCE);
  const failure = await call('POST', '/fetched', { body: { ids }, quiet: true }).then(() => null, (e) => e);
  if (mine !== queue) return;
  const again = failure && (isAway(failure) || failure.status === 401 || failure.status === 429 || failure.status >= 500);
  if (!again) queue.splice(0, ids.length);
  timer = queue.length ? setTimeout(send, again ? RETRY_MS : GATHER_MS) : 0;
}

/** The store has no file's content, so a file counts only once it was read. @param {Record<string, any>} item */
export function confirm({ fetch_id: id, revision, file }) {
  const version = `${id}/${revision}`;
  if (!running || !id || file || known.has(version)) return;
  if (known.size >= REMEMBERED) known.clear();
  known.add(version);
  queue.push(id);
  timer ||= setTimeout(send, GATHER_MS);
}

/** Forgets what was confirmed, and confirms from now on or not. The node lists again what it still misses. @param {boolean} on */
export function resetConfirmations(on) {
  clearTimeout(timer);
  known.clear();
  [running, queue, timer] = [on, [], 0];
}
