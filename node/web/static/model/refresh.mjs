// @ts-check
// The snapshot: each part of what the page knows, as the node answers it.
import * as api from '../lib/api.mjs';
import { rename } from './rows.mjs';
import { answered, changed, state } from './state.mjs';
import { reload } from './threads.mjs';

const FILES = 50; // asked for at once
const MOST_FILES = 200; // in one answer
const KEPT_FILES = 2000;
const SOON_MS = 200;

/**
 * Makes what asks for a part and takes the answer, unless one to a later question is here already.
 * @param {string} name
 * @param {() => Promise<any>} ask
 * @param {(answer: any) => void} [take]
 */
function part(name, ask, take = (answer) => { state[name] = answer; }) {
  let asked = 0;
  let taken = 0;
  return () => {
    const mine = ++asked;
    return answered(ask, (answer) => {
      if (mine < taken) return;
      taken = mine;
      take(answer);
      changed(name);
    });
  };
}

/** @type {Record<string, () => Promise<void>>} */
export const refreshers = {
  conversations: part('conversations', api.conversations),
  users: part('users', api.users, (users) => { state.users = users; rename(); }),
  calls: part('calls', api.calls),
  nodes: part('nodes', async () => join(await api.peers(), await api.links())),
  contacts: part('contacts', api.contacts),
  files: part('files', () => api.files(undefined, Math.max(FILES, Math.min(MOST_FILES, state.files?.messages.length ?? 0)))),
  failures: part('failures', api.failures),
  status: part('status', api.status, takeStatus),
  policy: part('policy', api.policy),
  archive: part('archive', api.archive),
  thread: reload,
};

/** @param {{version?: string, banner?: object}} s */
function takeStatus(s) {
  state.outdated = state.version !== null && s.version !== undefined && s.version !== state.version;
  state.version ??= s.version ?? null;
  state.status = s;
  if (s.banner) state.banner = s.banner;
}

const due = new Set();

/**
 * Refreshes a part shortly; a burst of events becomes one request.
 * @param {string} name
 */
export function soon(name) {
  if (due.has(name)) return;
  due.add(name);
  setTimeout(() => {
    due.delete(name);
    refreshers[name]().catch(() => {}); // the stream or the poll says when the node is away
  }, SOON_MS);
}

/** Takes the whole snapshot again. Rejects when the node cannot be reached. */
export async function refresh() {
  if (!state.me) return;
  const parts = ['conversations', 'users', 'failures', 'status', 'thread', 'calls', 'policy', 'archive', ...['nodes', 'contacts', 'files'].filter((p) => state[p])];
  for (const o of await Promise.allSettled(parts.map((p) => refreshers[p]()))) {
    if (o.status === 'rejected' && o.reason.code === 'unreachable') throw o.reason;
  }
}

/**
 * A neighbour as the mesh screen shows it: what is known of the node, and its link.
 * @param {any[]} peers
 * @param {any[]} links
 */
function join(peers, links) {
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

/** Files older than those on the screen. */
export async function loadOlderFiles() {
  /** @type {{id: string}[]} */
  const held = state.files?.messages ?? [];
  if (!held.length) return;
  const { messages, more } = await api.files(held.at(-1)?.id, FILES);
  const known = new Set(held.map((m) => m.id));
  const fresh = messages.filter((m) => !known.has(m.id));
  state.files = { messages: [...held, ...fresh].slice(0, KEPT_FILES), more: more && fresh.length > 0 };
  changed('files');
}
