// @ts-check
// The records of the user who is logged in: open in memory, sealed in the browser's
// storage, and the same in all tabs.
//
// Keys in the storage: OWNER/r/ID is a record, OWNER/p/ID/N a part of its file, and
// "last" says whom one may write for without a login. OWNER is a public key.
import { ownerKeys, sealerFor } from './seal.mjs';
import * as store from './store.mjs';

/**
 * A draft, or something that waits to be sent. unproven: it was sealed without the
 * secret, so anybody who held this device may have written it.
 * @typedef {{kind: string, to: string, at: number, unproven?: boolean} & Record<string, any>} Entry
 */

/** @type {Map<string, Entry>} */
export const entries = new Map();

/** Whose the entries are, and the stamp of the session. */
export const holder = { user: '', stamp: '' };

/** @type {ReturnType<typeof ownerKeys> | null} */
let keys = null;
/** @type {Set<string>} made before the key came */
const unsealed = new Set();
/** @type {((fresh: string[]) => void)[]} */
const observers = [];
let changes = 0; // counts those of this tab
let loaded = false;

const encode = (/** @type {Entry} */ e) => new TextEncoder().encode(JSON.stringify(e));

/**
 * Calls fn when the storage has been read, with the entries that another tab has added.
 * @param {(fresh: string[]) => void} fn
 */
export const onRead = (fn) => observers.push(fn);

/** Whether what an earlier visit left has been read. */
export const isOpen = () => loaded;

/** Whether an entry would go with this tab. */
export const atRisk = () => unsealed.size > 0 || store.failing();

/** Begins to hold the entries of a user. */
export function begin(/** @type {string} */ user) {
  if (holder.user !== user) {
    unsealed.clear();
    close();
  }
  holder.user = user;
}

/**
 * Takes the key and reads what is kept.
 * @param {{secret: string, stamp: string}} given by the node
 */
export async function open({ secret, stamp }) {
  keys = ownerKeys(secret);
  holder.stamp = stamp;
  const waiting = [...unsealed].map((id) => /** @type {[string, Entry]} */ ([id, entries.get(id)]));
  waiting.forEach(([id]) => entries.delete(id));
  unsealed.clear();
  if (waiting.length) change(waiting);
  store.write([{ key: 'last', value: { owner: keys.owner, stamp } }]);
  await read();
}

/** Drops the key, and all that is sealed under it. */
export function close() {
  keys = null;
  loaded = false;
  for (const id of entries.keys()) if (!unsealed.has(id)) entries.delete(id);
}

/** After a logout nobody writes in the user's name. */
export const leave = () => store.write([{ key: 'last', value: null }]);

/**
 * Sets entries, or removes them with null: all or none. One that another tab has
 * removed meanwhile stays removed, unless it is a draft.
 * @param {[string, Entry | null][]} list
 */
export function change(list) {
  changes++;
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

/** Makes the entries what the storage has. */
export async function read() {
  const [mine, before] = [keys, changes];
  if (!mine) return;
  const { whole, values: found } = await store.list(`${mine.owner}/r/`);
  if (keys !== mine) return;
  if (changes !== before) {
    await read();
    return;
  }
  const fresh = loaded ? [...found.keys()].filter((id) => !entries.has(id)) : [];
  if (whole) entries.clear();
  for (const [id, sealed] of found) {
    const entry = parse(mine.open(id, sealed));
    if (entry) entries.set(id, { ...entry, unproven: sealed.from ? true : undefined });
  }
  loaded = true;
  observers.forEach((fn) => fn(fresh));
}

function parse(/** @type {Uint8Array | null} */ plain) {
  try {
    return plain && JSON.parse(new TextDecoder().decode(plain));
  } catch {
    return null;
  }
}

store.hear((news) => { if (news.changed) read(); });
document.addEventListener('visibilitychange', () => { if (!document.hidden) read(); }); // a tab that slept has heard nothing

/**
 * The parts of an entry's file, or null without the key. They serve on when the page locks.
 * @param {string} id
 */
export function partsOf(id) {
  const mine = keys;
  return mine && {
    put: (/** @type {number} */ n, /** @type {Uint8Array} */ bytes) => store.tryWrite([{ key: `${mine.owner}/p/${id}/${n}`, value: mine.seal(`${id}/${n}`, bytes), needs: `${mine.owner}/r/${id}` }]),
    async get(/** @type {number} */ n) {
      const sealed = await store.read(`${mine.owner}/p/${id}/${n}`);
      return sealed && !sealed.from ? mine.open(`${id}/${n}`, sealed) : null;
    },
    drop: () => store.tryWrite([{ key: `${mine.owner}/p/${id}/`, value: null }]),
  };
}

/** Reads a note of the user's, which is no entry; null without one, or without the key. */
export async function readNote(/** @type {string} */ name) {
  const mine = keys;
  const sealed = mine && await store.read(`${mine.owner}/n/${name}`);
  return sealed && !sealed.from ? parse(mine.open(name, sealed)) : null;
}

export const writeNote = (/** @type {string} */ name, /** @type {any} */ note) => keys && store.tryWrite([{ key: `${keys.owner}/n/${name}`, value: keys.seal(name, encode(note)) }]);

/** What a page without a login can do for the last user: count, and add. Null when there is none. */
export async function slot() {
  const last = await store.read('last');
  if (!last) return null;
  const seal = sealerFor(last.owner);
  return {
    count: (await store.list(`${last.owner}/r/`)).values.size,
    /** @param {[string, Entry | null][]} list */
    change: (list) => store.write(list.map(([id, e]) => ({ key: `${last.owner}/r/${id}`, value: e && seal(id, encode({ ...e, stamp: last.stamp })) }))).then(() => store.tell({ changed: true })),
  };
}
