// @ts-check
// An in-memory LRU cache of the photos and voice notes that were shown recently.
import { fileBlob } from '../lib/api.mjs';
import { on } from '../model.mjs';
import { held } from '../model/threads.mjs';

const MAX_CACHE_BYTES = 24 << 20;

/**
 * By message ID, least recently used first.
 * @type {Map<string, {size: number, blob: Promise<Blob>}>}
 */
const cache = new Map();

/**
 * Returns a message's file, from the cache if possible.
 * @param {import('../model/state.mjs').Message} m a message whose file is complete
 */
export function fetched(m) {
  const size = Number(m.file.size);
  const entry = cache.get(m.id) ?? { size, blob: fileBlob(m.id, size) };
  entry.blob.catch(() => cache.delete(m.id));
  cache.delete(m.id);
  cache.set(m.id, entry);
  let total = [...cache.values()].reduce((n, x) => n + x.size, 0);
  for (const [id, x] of cache) {
    if (total <= MAX_CACHE_BYTES) break;
    total -= x.size;
    cache.delete(id);
  }
  return entry.blob;
}

// A message that is burned, recalled, expired or deleted has no file any more.
on('thread', () => {
  for (const id of cache.keys()) if (!held(id)?.file) cache.delete(id);
});
on('forgotten', () => cache.clear());
