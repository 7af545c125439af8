// @ts-check
// The small frame that comes before a photo or a video.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { inspect } from './bytes.mjs';

const MOST_PIXELS = 320 * 320;

/**
 * A file's card with its preview above it, if it has one that is a small JPEG.
 * @param {any} m
 * @param {Node} card
 */
export function previewed(m, card) {
  const data = Uint8Array.from(atob(m.file.preview ?? ''), (c) => c.charCodeAt(0));
  const is = inspect(data);
  if (is?.type !== 'image/jpeg' || is.pixels > MOST_PIXELS) return card;
  const src = URL.createObjectURL(new Blob([data], { type: is.type }));
  const done = () => URL.revokeObjectURL(src);
  return h('div', { class: 'photo' }, h('div', { class: 'photo-frame' }, h('img', { src, alt: t('photo.photo'), onload: done, onerror: done })), card);
}
