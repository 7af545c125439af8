// @ts-check
// The bytes of files that wait. A browser forgets a chosen file with its tab, so each
// is copied to the shelf, sealed in parts.
import { changed } from '../model.mjs';
import * as shelf from './shelf.mjs';

export const PART = 512 << 10; // bytes; a multiple of the node's pieces
const MOST_KEPT = 256 << 20; // bytes of one file

/** @type {Map<string, {blob: Blob, copy?: Promise<void>, kept?: boolean}>} those that were chosen in this tab */
const chosen = new Map();

/** The file is neither in this tab nor on the shelf. */
export class Missing extends Error {}

/**
 * Takes the file of an entry, and resolves when it is copied or cannot be.
 * @param {string} id
 * @param {Blob} blob
 */
export function take(id, blob) {
  chosen.set(id, { blob });
  tidy();
  return chosen.get(id)?.copy;
}

/** Lets go of files that are sent, and copies those that are not copied yet. */
export function tidy() {
  for (const [id, c] of chosen) {
    const parts = shelf.partsOf(id);
    if (!shelf.entries.has(id) && shelf.isOpen()) chosen.delete(id);
    else if (parts && shelf.entries.has(id)) {
      c.copy ??= copy(id, c.blob, parts).then((kept) => {
        c.kept = kept;
        changed('waiting');
      });
    }
  }
}

/**
 * @param {string} id
 * @param {Blob} blob
 * @param {NonNullable<ReturnType<typeof shelf.partsOf>>} parts
 */
async function copy(id, blob, parts) {
  if (blob.size > MOST_KEPT) return false;
  for (let n = 0; n * PART < blob.size && chosen.has(id); n++) {
    const bytes = await slice(blob, n * PART, (n + 1) * PART);
    if (!bytes || !await parts.put(n, bytes)) {
      await parts.drop(); // the room is better spent on texts
      return false;
    }
  }
  return true;
}

/** Null when the file has changed or is gone since it was chosen. */
const slice = (/** @type {Blob} */ blob, /** @type {number} */ from, /** @type {number} */ to) => blob.slice(from, to).arrayBuffer().then((b) => new Uint8Array(b), () => null);

/** Whether the file lives through a reload; undefined while it is being copied. */
export const isKept = (/** @type {string} */ id) => (chosen.has(id) ? chosen.get(id)?.kept : true);

export const atRisk = () => [...chosen.values()].some((c) => !c.kept);

/** At a lock only what would be lost stays in memory; for another user, nothing. */
export function forget(/** @type {boolean} */ all) {
  for (const [id, c] of chosen) if (all || c.kept) chosen.delete(id);
}

/**
 * The bytes from an offset to the end of its part.
 * @param {string} id
 * @param {number} at
 */
export async function partAt(id, at) {
  const [n, blob] = [Math.floor(at / PART), chosen.get(id)?.blob];
  const bytes = (blob && await slice(blob, at, (n + 1) * PART)) || (await shelf.partsOf(id)?.get(n))?.subarray(at % PART);
  if (!bytes) throw new Missing();
  return bytes;
}

/**
 * The whole file.
 * @param {string} id
 * @param {number} size
 */
export async function whole(id, size) {
  const blob = chosen.get(id)?.blob;
  if (blob && await slice(blob, 0, 1)) return blob;
  const parts = [];
  for (let at = 0; at < size; at += PART) parts.push(await partAt(id, at));
  return new Blob(parts);
}
