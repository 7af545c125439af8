// @ts-check
// Makes the archive of a chosen folder, as mesh/envelope/FOLDERS.md has it. No file is
// read for that: the archive is headers with the browser's own files between them.
import { FOLDER } from '../lib/folder.mjs';

export const MAX_ENTRIES = 100000;
const BLOCK = 512;
const NAME = 100; // bytes of a name in a header
const MAX_NUMBER = 2 ** 33 - 1; // that a header holds

const encoder = new TextEncoder();

const padding = (/** @type {number} */ size) => new Uint8Array((BLOCK - size % BLOCK) % BLOCK);

/**
 * @param {Uint8Array} name
 * @param {string} kind
 * @param {number} size
 * @param {number} ms
 */
function block(name, kind, size, ms) {
  const b = new Uint8Array(BLOCK);
  const octal = (/** @type {number} */ at, /** @type {number} */ digits, /** @type {number} */ n) => b.set(encoder.encode(Math.min(Math.max(n, 0), MAX_NUMBER).toString(8).padStart(digits, '0')), at);
  b.set(name.subarray(0, NAME));
  octal(100, 7, 0o644);
  octal(124, 11, size);
  octal(136, 11, Math.floor(ms / 1000));
  b.set(encoder.encode(`        ${kind}`), 148); // the sum counts its own place as spaces
  b.set(encoder.encode('ustar  '), 257);
  octal(148, 6, b.reduce((sum, v) => sum + v, 0));
  b[154] = 0;
  return b;
}

/**
 * The header of an entry, behind an entry with its name if that is long.
 * @param {string} path
 * @param {string} kind
 * @param {number} size
 * @param {number} ms
 */
function header(path, kind, size, ms) {
  const name = encoder.encode(path);
  const own = block(name, kind, size, ms);
  return name.length > NAME ? [block(encoder.encode('././@LongLink'), 'L', name.length, 0), name, padding(name.length), own] : [own];
}

/**
 * Returns null for a folder that is beyond what an archive holds.
 * @param {File[]} files of one folder, at least one
 */
export function pack(files) {
  if (files.length > MAX_ENTRIES || files.some((f) => f.size > MAX_NUMBER)) return null;
  const [name] = files[0].webkitRelativePath.split('/');
  const newest = files.reduce((ms, f) => Math.max(ms, f.lastModified), 0);
  const sorted = [...files].sort((a, b) => (a.webkitRelativePath < b.webkitRelativePath ? -1 : 1));
  const parts = sorted.flatMap((f) => [...header(f.webkitRelativePath, '0', f.size, f.lastModified), f, padding(f.size)]);
  return new File([...header(`${name}/`, '5', 0, newest), ...parts, new Uint8Array(2 * BLOCK)], `${name}.tar`, { type: FOLDER, lastModified: newest });
}
