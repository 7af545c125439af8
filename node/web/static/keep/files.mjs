// @ts-check
// The contents of files in the outbox. A browser loses access to a picked file when its tab closes,
// so each file is copied in encrypted parts to the shelf, the browser storage of shelf.mjs.
import { changed } from '../model.mjs';
import * as shelf from './shelf.mjs';

export const PART = 512 << 10; // bytes; a multiple of the node's piece size
const MAX_STORED_BYTES = 256 << 20; // larger files are not copied

/**
 * The files picked in this tab, by entry ID.
 * @type {Map<string, {blob: Blob, copy?: Promise<void>, kept?: boolean}>}
 */
const picked = new Map();

/** Thrown when a file is neither in this tab nor on the shelf. */
export class Missing extends Error {}

/**
 * Registers an outbox entry's file and starts copying it to the shelf. The result resolves when the
 * copy has finished or failed.
 * @param {string} id
 * @param {Blob} blob
 */
export function take(id, blob) {
  picked.set(id, { blob });
  tidy();
  return picked.get(id)?.copy;
}

/** Releases the files whose entries are gone, and starts copying those that are not copied yet. */
export function tidy() {
  for (const [id, file] of picked) {
    const parts = shelf.partsOf(id);
    if (!shelf.entries.has(id) && shelf.isOpen()) picked.delete(id);
    else if (parts && shelf.entries.has(id)) {
      file.copy ??= copy(id, file.blob, parts).then((kept) => {
        file.kept = kept;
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
  if (blob.size > MAX_STORED_BYTES) return false;
  for (let n = 0; n * PART < blob.size && picked.has(id); n++) {
    const bytes = await readRange(blob, n * PART, (n + 1) * PART);
    if (!bytes || !await parts.put(n, bytes)) {
      await parts.drop(); // leave the storage space for texts
      return false;
    }
  }
  return true;
}

/** Reads a range of a file. Resolves to null if the file has changed or vanished since it was picked. */
const readRange = (/** @type {Blob} */ blob, /** @type {number} */ from, /** @type {number} */ to) => blob.slice(from, to).arrayBuffer().then((b) => new Uint8Array(b), () => null);

/** Reports whether the file survives a reload. Returns undefined while it is being copied. */
export const isKept = (/** @type {string} */ id) => (picked.has(id) ? picked.get(id)?.kept : true);

/** Reports whether closing this tab would lose a file. */
export const atRisk = () => [...picked.values()].some((file) => !file.kept);

/**
 * Releases the files that are safely stored, for when the page locks. If `all` is true, as for a
 * change of user, it releases every file.
 */
export function forget(/** @type {boolean} */ all) {
  for (const [id, file] of picked) if (all || file.kept) picked.delete(id);
}

/**
 * Returns a file's bytes from the offset `at` to the end of the part that contains that offset.
 * @param {string} id
 * @param {number} at
 */
export async function partAt(id, at) {
  const n = Math.floor(at / PART);
  const blob = picked.get(id)?.blob;
  const bytes = (blob && await readRange(blob, at, (n + 1) * PART)) || (await shelf.partsOf(id)?.get(n))?.subarray(at % PART);
  if (!bytes) throw new Missing();
  return bytes;
}

/**
 * Returns the whole file.
 * @param {string} id
 * @param {number} size
 */
export async function whole(id, size) {
  const blob = picked.get(id)?.blob;
  if (blob && await readRange(blob, 0, 1)) return blob;
  const parts = [];
  for (let at = 0; at < size; at += PART) parts.push(await partAt(id, at));
  return new Blob(parts);
}
