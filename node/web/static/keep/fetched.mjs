// @ts-check
// The bytes of photos and voice notes that were shown lately, in memory only.
import { fileBlob } from '../lib/api.mjs';
import { on } from '../model.mjs';
import { held } from '../model/threads.mjs';

const MOST = 24 << 20; // bytes

/** @type {Map<string, {size: number, blob: Promise<Blob>}>} the one used last is last */
const recent = new Map();

/** @param {import('../model/state.mjs').Message} m with a complete file */
export function fetched(m) {
  const size = Number(m.file.size);
  const one = recent.get(m.id) ?? { size, blob: fileBlob(m.id, size) };
  one.blob.catch(() => recent.delete(m.id));
  recent.delete(m.id);
  recent.set(m.id, one);
  let total = [...recent.values()].reduce((n, x) => n + x.size, 0);
  for (const [id, x] of recent) {
    if (total <= MOST) break;
    total -= x.size;
    recent.delete(id);
  }
  return one.blob;
}

// A message that is burned, recalled, expired or deleted has no file any more.
on('thread', () => {
  for (const id of recent.keys()) if (!held(id)?.file) recent.delete(id);
});
on('forgotten', () => recent.clear());
