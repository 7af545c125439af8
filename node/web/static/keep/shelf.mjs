// @ts-check
// The shelf: the logged-in user's drafts and unsent messages. They are decrypted in memory,
// encrypted in the browser's storage, and synchronised between tabs.
//
// Storage keys, where OWNER is the user's public key: OWNER/r/ID is an entry, OWNER/p/ID/N is part
// N of its file, and OWNER/n/NAME is a note.
import { ownerKeys } from './seal.mjs';
import * as store from './store.mjs';

/**
 * A draft or an unsent message. `to` is its conversation and `at` its creation time in ms.
 * `unproven` marks an entry that release 4 or earlier has encrypted without the user's secret, so
 * anyone who held this device may have written it.
 * @typedef {{kind: string, to: string, at: number, unproven?: boolean} & Record<string, any>} Entry
 */

/** @type {Map<string, Entry>} */
export const entries = new Map();

/**
 * The user who owns the entries, and the `stamp`: a value from the node that identifies the login
 * session.
 */
export const holder = { user: '', stamp: '' };

/** @type {ReturnType<typeof ownerKeys> | null} */
let keys = null;
/**
 * IDs of entries that were created before the key arrived, and exist only in memory.
 * @type {Set<string>}
 */
const unsealed = new Set();
/** @type {((fresh: string[]) => void)[]} */
const observers = [];
let localChanges = 0; // counts the changes made in this tab
let loaded = false;

const encode = (/** @type {Entry} */ e) => new TextEncoder().encode(JSON.stringify(e));

/**
 * Calls fn after each read of the storage, with the IDs of the entries that other tabs have added.
 * @param {(fresh: string[]) => void} fn
 */
export const onRead = (fn) => observers.push(fn);

/** Reports whether the stored entries have been loaded. */
export const isOpen = () => loaded;

/** Reports whether closing this tab would lose an entry. */
export const atRisk = () => unsealed.size > 0 || store.failing();

/** Sets the user. Another user's entries are dropped from memory. */
export function begin(/** @type {string} */ user) {
  if (holder.user !== user) {
    unsealed.clear();
    close();
  }
  holder.user = user;
}

/**
 * Sets the key, stores the entries that were waiting for it, and loads the stored entries.
 * @param {{secret: string, stamp: string}} credentials from the node
 */
export async function open({ secret, stamp }) {
  keys = ownerKeys(secret);
  holder.stamp = stamp;
  const waiting = [...unsealed].map((id) => /** @type {[string, Entry]} */ ([id, entries.get(id)]));
  waiting.forEach(([id]) => entries.delete(id));
  unsealed.clear();
  if (waiting.length) change(waiting);
  store.write([{ key: 'last', value: null }]); // those releases wrote unproven entries for it
  await read();
}

/** Drops the key and the stored entries from memory. Entries that were never stored remain. */
export function close() {
  keys = null;
  loaded = false;
  for (const id of entries.keys()) if (!unsealed.has(id)) entries.delete(id);
}

/**
 * Atomically sets entries, or removes those given as null. An entry that another tab has removed
 * meanwhile stays removed, unless it is a draft.
 * @param {[string, Entry | null][]} list
 */
export function change(list) {
  localChanges++;
  /** @type {store.Change[]} */
  const writes = [];
  for (const [id, entry] of list) {
    const key = `${keys?.owner}/r/${id}`;
    if (!keys) unsealed[entry ? 'add' : 'delete'](id);
    else if (entry) writes.push({ key, value: keys.seal(id, encode(entry)), needs: entries.has(id) && entry.kind !== 'draft' ? key : undefined });
    else writes.push({ key, value: null }, { key: `${keys.owner}/p/${id}/`, value: null });
    if (entry) entries.set(id, entry);
    else entries.delete(id);
  }
  return writes.length ? store.write(writes).then(() => store.tell({ changed: true })) : Promise.resolve();
}

/** Reloads the entries from the storage. */
export async function read() {
  const ownerKey = keys;
  const changesAtStart = localChanges;
  if (!ownerKey) return;
  const { whole, values: found } = await store.list(`${ownerKey.owner}/r/`);
  if (keys !== ownerKey) return;
  if (localChanges !== changesAtStart) {
    await read();
    return;
  }
  const addedIds = loaded ? [...found.keys()].filter((id) => !entries.has(id)) : [];
  if (whole) entries.clear();
  for (const [id, sealed] of found) {
    const entry = parse(ownerKey.open(id, sealed));
    if (entry) entries.set(id, { ...entry, unproven: sealed.from ? true : undefined });
  }
  loaded = true;
  observers.forEach((fn) => fn(addedIds));
}

function parse(/** @type {Uint8Array | null} */ plain) {
  try {
    return plain && JSON.parse(new TextDecoder().decode(plain));
  } catch {
    return null;
  }
}

store.hear((message) => { if (message.changed) read(); });
// A suspended tab misses the other tabs' broadcasts, so reload when it is shown again.
document.addEventListener('visibilitychange', () => { if (!document.hidden) read(); });

/**
 * Returns accessors for the parts of an entry's file, or null without the key. They keep working
 * after the page locks.
 * @param {string} id
 */
export function partsOf(id) {
  const ownerKey = keys;
  return ownerKey && {
    put: (/** @type {number} */ n, /** @type {Uint8Array} */ bytes) => store.tryWriteConstant([{ key: `${ownerKey.owner}/p/${id}/${n}`, value: ownerKey.seal(`${id}/${n}`, bytes), needs: `${ownerKey.owner}/r/${id}` }]),
    async get(/** @type {number} */ n) {
      const sealed = await store.read(`${ownerKey.owner}/p/${id}/${n}`);
      return sealed && !sealed.from ? ownerKey.open(`${id}/${n}`, sealed) : null;
    },
    drop: () => store.tryWrite([{ key: `${ownerKey.owner}/p/${id}/`, value: null }]),
  };
}

/**
 * Reads a note: a named, encrypted value of the user's that is not an entry. Returns null if it is
 * missing or there is no key.
 */
export async function readNote(/** @type {string} */ name) {
  const ownerKey = keys;
  const sealed = ownerKey && await store.read(`${ownerKey.owner}/n/${name}`);
  return sealed && !sealed.from ? parse(ownerKey.open(name, sealed)) : null;
}

export const writeNote = (/** @type {string} */ name, /** @type {any} */ note) => keys && store.tryWrite([{ key: `${keys.owner}/n/${name}`, value: keys.seal(name, encode(note)) }]);
