// @ts-check
// Prepares the versions in which a photo can be sent: small, medium, full size without metadata,
// and the original.
import { h } from '../lib/dom.mjs';
import { hasPlace, stripped } from './bytes.mjs';
import { strippedHEIF } from './heif.mjs';

/**
 * The area of each version, in pixels. Limiting the longer side instead would make a long
 * screenshot unreadable.
 */
const AREAS = { small: 640 * 480, medium: 1280 * 960 };

/**
 * Returns the width and height of an image that is scaled down to at most `area` pixels.
 * @param {{width: number, height: number}} image @param {number} area
 */
export function scaled({ width, height }, area) {
  const scale = Math.min(1, Math.sqrt(area / (width * height)));
  return [width, height].map((n) => Math.max(1, Math.round(n * scale)));
}

/**
 * The versions of a photo. Only `original` has its metadata. The others are null if the browser can
 * neither decode the file nor strip its metadata. `place` says that the original has a GPS
 * position, and `shown` that the browser could decode it.
 * @typedef {{original: File, small: File | null, medium: File | null, full: File | null, place: boolean, shown: boolean}} Forms
 */

/**
 * @param {File} original
 * @returns {Promise<Forms>}
 */
export async function formsOf(original) {
  const bytes = new Uint8Array(await original.arrayBuffer());
  const bitmap = await createImageBitmap(original).catch(() => null);
  // If the browser can decode it, convert to JPEG, which every recipient can view.
  const clean = stripped(bytes) ?? (bitmap ? null : strippedHEIF(bytes));
  const reencode = async (/** @type {number} */ area, /** @type {number} */ quality) => bitmap && encodeJPEG(bitmap, area, quality, original.name);
  const full = clean ? new File(clean, original.name, { type: original.type }) : await reencode(Infinity, 0.9);
  const smallerOrFull = (/** @type {File | null} */ file) => (file && (!full || file.size < full.size) ? file : full);
  const small = smallerOrFull(await reencode(AREAS.small, 0.6));
  const medium = smallerOrFull(await reencode(AREAS.medium, 0.72));
  bitmap?.close();
  return { original, small, medium, full, place: hasPlace(bytes), shown: Boolean(bitmap) };
}

/**
 * Re-encodes an image through a canvas, which holds only pixels, so no metadata reaches the new
 * file.
 * @param {ImageBitmap} bitmap
 * @param {number} area
 * @param {number} quality
 * @param {string} name
 */
async function encodeJPEG(bitmap, area, quality, name) {
  const [width, height] = scaled(bitmap, area);
  const canvas = h('canvas', { width, height });
  const context = canvas.getContext('2d');
  if (!context) return null;
  Object.assign(context, { fillStyle: '#fff', imageSmoothingQuality: 'high' });
  context.fillRect(0, 0, width, height); // JPEG has no transparency
  context.drawImage(bitmap, 0, 0, width, height);
  const blob = await new Promise((resolve) => { canvas.toBlob(resolve, 'image/jpeg', quality); });
  canvas.width = 0; // phones have little memory for canvases
  return blob && new File([blob], `${name.replace(/\.\w{1,5}$/, '')}.jpg`, { type: 'image/jpeg' });
}
