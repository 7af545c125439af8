// @ts-check
// The thumbnail that arrives ahead of a photo or video.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { inspect } from './bytes.mjs';

const MAX_PIXELS = 320 * 320;

/**
 * Returns a file's card with its thumbnail above it, if the message has a thumbnail that is a small
 * JPEG.
 * @param {any} m
 * @param {Node} card
 */
export function previewed(m, card) {
  const data = Uint8Array.from(atob(m.file.preview ?? ''), (c) => c.charCodeAt(0));
  const info = inspect(data);
  if (info?.type !== 'image/jpeg' || info.pixels > MAX_PIXELS) return card;
  const src = URL.createObjectURL(new Blob([data], { type: info.type }));
  const revoke = () => URL.revokeObjectURL(src);
  return h('div', { class: 'photo' }, h('div', { class: 'photo-frame' }, h('img', { src, alt: t('photo.photo'), onload: revoke, onerror: revoke })), card);
}
