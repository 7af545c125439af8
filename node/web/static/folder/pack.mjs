// @ts-check
// Builds the tar archive of a picked folder, in the format of mesh/envelope/FOLDERS.md. No file is
// read: the archive is a File made of tar headers and references to the picked files.
import { FOLDER } from '../lib/folder.mjs';

export const MAX_ENTRIES = 100000;
const BLOCK = 512;
const NAME_BYTES = 100; // bytes of a name in a header
const MAX_NUMBER = 2 ** 33 - 1; // the largest value of a header field

const encoder = new TextEncoder();

const padding = (/** @type {number} */ size) => new Uint8Array((BLOCK - size % BLOCK) % BLOCK);

/**
 * @param {Uint8Array} name
 * @param {string} typeFlag
 * @param {number} size
 * @param {number} modifiedMs
 */
function headerBlock(name, typeFlag, size, modifiedMs) {
  const b = new Uint8Array(BLOCK);
  const octal = (/** @type {number} */ at, /** @type {number} */ digits, /** @type {number} */ n) => b.set(encoder.encode(Math.min(Math.max(n, 0), MAX_NUMBER).toString(8).padStart(digits, '0')), at);
  b.set(name.subarray(0, NAME_BYTES));
  octal(100, 7, 0o644);
  octal(124, 11, size);
  octal(136, 11, Math.floor(modifiedMs / 1000));
  b.set(encoder.encode(`        ${typeFlag}`), 148); // the checksum counts its own field as spaces
  b.set(encoder.encode('ustar  '), 257);
  octal(148, 6, b.reduce((sum, v) => sum + v, 0));
  b[154] = 0;
  return b;
}

/**
 * Returns an entry's header blocks. A long name is preceded by a GNU long-name entry.
 * @param {string} path
 * @param {string} typeFlag
 * @param {number} size
 * @param {number} modifiedMs
 */
function header(path, typeFlag, size, modifiedMs) {
  const name = encoder.encode(path);
  const entryHeader = headerBlock(name, typeFlag, size, modifiedMs);
  return name.length > NAME_BYTES ? [headerBlock(encoder.encode('././@LongLink'), 'L', name.length, 0), name, padding(name.length), entryHeader] : [entryHeader];
}

/**
 * Returns the archive, or null if the folder has too many files or a file is too large.
 * @param {File[]} files of one folder, at least one
 */
export function pack(files) {
  if (files.length > MAX_ENTRIES || files.some((f) => f.size > MAX_NUMBER)) return null;
  const [name] = files[0].webkitRelativePath.split('/');
  const newest = files.reduce((modifiedMs, f) => Math.max(modifiedMs, f.lastModified), 0);
  const sorted = [...files].sort((a, b) => (a.webkitRelativePath < b.webkitRelativePath ? -1 : 1));
  const parts = sorted.flatMap((f) => [...header(f.webkitRelativePath, '0', f.size, f.lastModified), f, padding(f.size)]);
  return new File([...header(`${name}/`, '5', 0, newest), ...parts, new Uint8Array(2 * BLOCK)], `${name}.tar`, { type: FOLDER, lastModified: newest });
}
