// @ts-check
// The map tiles in the phone's store: those that were shown last. A tile's URL names the version of
// its file, so a stored tile is never out of date.
import * as phone from './phone.mjs';
import * as store from './store.mjs';

const [DISK_BYTES, MEMORY_BYTES] = [32e6, 16e6];
const TILE_OVERHEAD = 300; // bytes; empty tiles count too
const PRUNE_BYTES = 1e6; // written between two checks of the size

/** @type {Map<string, Uint8Array>} by URL, least recently used first */
const inMemory = new Map();
let memoryBytes = 0;
let unpruned = PRUNE_BYTES;

/** @type {(url: string, bytes: Uint8Array) => void} */
function holdInMemory(url, bytes) {
  if (!inMemory.delete(url)) memoryBytes += bytes.length + TILE_OVERHEAD;
  inMemory.set(url, bytes);
  for (const [oldest, { length }] of inMemory) {
    if (memoryBytes <= MEMORY_BYTES) break;
    inMemory.delete(oldest);
    memoryBytes -= length + TILE_OVERHEAD;
  }
}

// A tile on disk has two keys: its bytes, and its size and time of use, which can be listed cheaply.
const [BYTES, USE] = ['tile/b/', 'tile/u/'];

/** @param {string} prefix */
async function prune(prefix) {
  let left = DISK_BYTES - PRUNE_BYTES;
  const uses = [...(await store.list(prefix + USE)).values].sort(([, a], [, b]) => b.at - a.at);
  const excess = uses.filter(([, { size }]) => {
    left -= size;
    return left < 0;
  });
  await store.tryWrite(excess.flatMap(([name]) => [BYTES, USE].map((kind) => ({ key: prefix + kind + name, value: null }))));
}

/**
 * Returns a tile from the store, or else loads and stores it. The caller may keep the result.
 * @param {string} url
 * @param {() => Promise<Uint8Array>} load
 */
export async function tile(url, load) {
  const disk = phone.onDisk();
  if (!disk) {
    const bytes = inMemory.get(url) ?? await load();
    holdInMemory(url, bytes);
    return bytes.slice();
  }
  const { cipher, prefix, needs } = disk;
  const name = cipher.hide(url);
  const sealed = await store.read(prefix + BYTES + name);
  const found = sealed && !sealed.from && cipher.open(name, sealed);
  const bytes = found || await load();
  const size = bytes.length + TILE_OVERHEAD;
  const use = { key: prefix + USE + name, value: { at: Date.now(), size }, needs };
  store.tryWrite(found ? [use] : [use, { key: prefix + BYTES + name, value: cipher.seal(name, bytes), needs }]);
  unpruned += found ? 0 : size;
  if (unpruned >= PRUNE_BYTES) {
    unpruned = 0;
    prune(prefix);
  }
  return bytes.slice();
}

/** Moves the tiles to disk that were shown before the store was there. */
export function persist() {
  for (const [url, bytes] of inMemory) tile(url, () => Promise.resolve(bytes));
  clear();
}

export function clear() {
  inMemory.clear();
  memoryBytes = 0;
}

/** For a user whom a policy has taken the map from. */
export function erase() {
  clear();
  const disk = phone.onDisk();
  if (disk) store.tryWrite([BYTES, USE].map((kind) => ({ key: disk.prefix + kind, value: null })));
}
