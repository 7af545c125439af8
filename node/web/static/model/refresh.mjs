// @ts-check
// Loads the page's state from the node. The state consists of parts (conversations, users and so
// on), each of which can be refreshed separately.
import * as api from '../lib/api.mjs';
import { rename } from './rows.mjs';
import { answered, changed, state } from './state.mjs';
import { reload } from './threads.mjs';

const FILES_PAGE_SIZE = 50;
const MAX_FILES_PER_REQUEST = 200;
const MAX_HELD_FILES = 2000;
const DEBOUNCE_MS = 200;

/**
 * Returns a function that requests one part and applies the response, unless the response to a
 * later request has been applied already.
 * @param {string} name
 * @param {() => Promise<any>} request
 * @param {(answer: any) => void} [apply]
 */
function newRefresher(name, request, apply = (answer) => { state[name] = answer; }) {
  let requestCount = 0;
  let lastApplied = 0;
  return () => {
    requestCount++;
    const requestNumber = requestCount;
    return answered(request, (answer) => {
      if (requestNumber < lastApplied) return;
      lastApplied = requestNumber;
      apply(answer);
      changed(name);
    });
  };
}

/**
 * The function that reloads each part, by the part's name.
 * @type {Record<string, () => Promise<void>>}
 */
export const refreshers = {
  conversations: newRefresher('conversations', api.conversations),
  users: newRefresher('users', api.users, (answer) => { Object.assign(state, answer); rename(); }),
  calls: newRefresher('calls', api.calls),
  nodes: newRefresher('nodes', async () => mergePeersAndLinks(await api.peers(), await api.links())),
  contacts: newRefresher('contacts', api.contacts),
  files: newRefresher('files', () => api.files(undefined, Math.max(FILES_PAGE_SIZE, Math.min(MAX_FILES_PER_REQUEST, state.files?.messages.length ?? 0)))),
  failures: newRefresher('failures', api.failures),
  status: newRefresher('status', api.status, applyStatus),
  policy: newRefresher('policy', api.policy),
  archive: newRefresher('archive', api.archive),
  thread: reload,
};

/**
 * Stores the node's status. The page is outdated if the node's version has changed since the page
 * first saw it.
 * @param {{version?: string, banner?: object}} s
 */
function applyStatus(s) {
  state.outdated = state.version !== null && s.version !== undefined && s.version !== state.version;
  state.version ??= s.version ?? null;
  state.status = s;
  if (s.banner) state.banner = s.banner;
}

const scheduled = new Set();

/**
 * Schedules a refresh of the named part, so that a burst of events causes only one request.
 * @param {string} name
 */
export function soon(name) {
  if (scheduled.has(name)) return;
  scheduled.add(name);
  setTimeout(() => {
    scheduled.delete(name);
    // A failure is ignored here: the event stream or the poll reports an unreachable node.
    refreshers[name]().catch(() => {});
  }, DEBOUNCE_MS);
}

const partsInUse = () => ['conversations', 'users', 'failures', 'status', 'thread', 'calls', 'policy', 'archive', ...['nodes', 'contacts', 'files'].filter((p) => state[p])];

/** Reloads some parts, or all that are in use. Rejects if the node is away. */
export async function refresh(parts = partsInUse()) {
  if (!state.me) return;
  for (const o of await Promise.allSettled(parts.map((p) => refreshers[p]()))) {
    if (o.status === 'rejected' && api.isAway(o.reason)) throw o.reason;
  }
}

/**
 * Merges each peer with its newest link, for the mesh screen.
 * @param {any[]} peers
 * @param {any[]} links
 */
function mergePeersAndLinks(peers, links) {
  const all = new Map();
  for (const p of peers) if (p?.id) all.set(p.id, { ...p, addrs: p.addrs ?? [] });
  for (const l of links) {
    const id = l?.node;
    if (!id) continue;
    const known = all.get(id);
    if (known?.since && l.since && Date.parse(known.since) > Date.parse(l.since)) continue;
    all.set(id, { ...known, ...l, id, name: l.name || known?.name, addrs: known?.addrs ?? (l.addr ? [l.addr] : []) });
  }
  return [...all.values()];
}

/** Appends the next page of older files to the files list. */
export async function loadOlderFiles() {
  /** @type {{id: string}[]} */
  const held = state.files?.messages ?? [];
  if (!held.length) return;
  const { messages, more } = await api.files(held.at(-1)?.id, FILES_PAGE_SIZE);
  const known = new Set(held.map((m) => m.id));
  const fresh = messages.filter((m) => !known.has(m.id));
  state.files = { messages: [...held, ...fresh].slice(0, MAX_HELD_FILES), more: more && fresh.length > 0 };
  changed('files');
}
