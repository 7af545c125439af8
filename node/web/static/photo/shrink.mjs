// @ts-check
// The forms in which a photo can be sent.
import { h } from '../lib/dom.mjs';
import { hasPlace, stripped } from './bytes.mjs';
import { strippedHEIF } from './heif.mjs';

/** In pixels. A limit on the longer side would make a long screenshot unreadable. */
const AREAS = { small: 640 * 480, medium: 1280 * 960 };

/** @param {{width: number, height: number}} image @param {number} area */
export function scaled({ width, height }, area) {
  const scale = Math.min(1, Math.sqrt(area / (width * height)));
  return [width, height].map((n) => Math.max(1, Math.round(n * scale)));
}

/**
 * Only original has the photo's metadata. The others are null where the browser can
 * neither decode nor clean the file.
 * @typedef {{original: File, small: File | null, medium: File | null, full: File | null, place: boolean, shown: boolean}} Forms
 */

/**
 * @param {File} original
 * @returns {Promise<Forms>}
 */
export async function formsOf(original) {
  const bytes = new Uint8Array(await original.arrayBuffer());
  const bitmap = await createImageBitmap(original).catch(() => null);
  const clean = stripped(bytes) ?? (bitmap ? null : strippedHEIF(bytes)); // every recipient can view a JPEG
  const drawn = async (/** @type {number} */ area, /** @type {number} */ quality) => bitmap && jpeg(bitmap, area, quality, original.name);
  const full = clean ? new File(clean, original.name, { type: original.type }) : await drawn(Infinity, 0.9);
  const least = (/** @type {File | null} */ file) => (file && (!full || file.size < full.size) ? file : full);
  const [small, medium] = [least(await drawn(AREAS.small, 0.6)), least(await drawn(AREAS.medium, 0.72))];
  bitmap?.close();
  return { original, small, medium, full, place: hasPlace(bytes), shown: Boolean(bitmap) };
}

/**
 * A canvas has pixels only, so nothing else of the photo gets into the new file.
 * @param {ImageBitmap} bitmap
 * @param {number} area
 * @param {number} quality
 * @param {string} name
 */
async function jpeg(bitmap, area, quality, name) {
  const [width, height] = scaled(bitmap, area);
  const canvas = h('canvas', { width, height });
  const pen = canvas.getContext('2d');
  if (!pen) return null;
  Object.assign(pen, { fillStyle: '#fff', imageSmoothingQuality: 'high' });
  pen.fillRect(0, 0, width, height); // JPEG has no transparency
  pen.drawImage(bitmap, 0, 0, width, height);
  const blob = await new Promise((resolve) => { canvas.toBlob(resolve, 'image/jpeg', quality); });
  canvas.width = 0; // phones have little memory for canvases
  return blob && new File([blob], `${name.replace(/\.\w{1,5}$/, '')}.jpg`, { type: 'image/jpeg' });
}
