// @ts-check
// Shows a photo in a conversation, and full screen.
//
// Image decoders are an attack surface, and a small file can expand to gigabytes. The bytes are
// therefore inspected first. Without a tap, only JPEG is decoded, unless the sender is the user or
// someone whose key the user has verified.
import { fileURL } from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { bytes, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { isOwn, state } from '../model.mjs';
import { dialog, errorText } from '../ui/parts.mjs';
import { fetched } from '../keep/fetched.mjs';
import { glyph } from '../keep/looks.mjs';
import { inspect } from './bytes.mjs';

const TYPES = ['image/jpeg', 'image/png', 'image/webp', 'image/gif']; // never SVG, which is a document
const AUTO_LIMITS = { bytes: 2 << 20, pixels: 13e6 };
const TAP_LIMITS = { bytes: 24 << 20, pixels: 65e6 };

/** @typedef {import('../model/state.mjs').Message} Message */

const trusted = (/** @type {Message} */ m) => isOwn(m) || (state.users ?? []).some((/** @type {any} */ u) => u.id === m.from?.id && u.verified);

/**
 * Returns the photo element of a message, or null if its file is not a displayable image. The
 * frame's size is fixed from the start.
 * @param {Message} m
 * @param {() => Node} card builds the ordinary file card
 */
export function photo(m, card) {
  const size = Number(m.file.size);
  if (!m.file.complete || !TYPES.includes(m.file.media_type) || !(size <= TAP_LIMITS.bytes)) return null;
  const name = text.label(m.file.name, 120);
  const frame = h('button', { type: 'button', class: 'photo-frame', 'data-focus': 'photo' });
  const el = h('div', { class: 'photo' }, frame);
  const showPlaceholder = (/** @type {string} */ words) => replace(frame, glyph('photo'), h('bdi', { class: 'file-name' }, name), h('span', { class: 'quiet' }, words));
  const showAsFile = () => replace(el, card(), h('p', { class: 'quiet' }, t('photo.failed')));
  /** @type {Blob | null} */
  let shown = null;
  const load = async (/** @type {boolean} */ tapped) => {
    try {
      const data = new Uint8Array(await (await fetched(m)).arrayBuffer());
      const info = inspect(data);
      if (!info || info.pixels > TAP_LIMITS.pixels) showAsFile();
      else if (tapped || (info.pixels <= AUTO_LIMITS.pixels && (info.type === 'image/jpeg' || trusted(m)))) {
        shown = new Blob([data], { type: info.type });
        replace(frame, image(shown, t('photo.open', { name }), showAsFile));
      }
    } catch (e) {
      showPlaceholder(errorText(e));
    }
  };
  showPlaceholder(t('photo.show', { size: bytes(size) }));
  frame.addEventListener('click', () => (shown ? showFullScreen(m, shown, name) : load(true)));
  if (size <= AUTO_LIMITS.bytes && (m.file.media_type === 'image/jpeg' || trusted(m))) {
    const observer = new IntersectionObserver((seen) => {
      if (!seen.some((s) => s.isIntersecting)) return;
      observer.disconnect();
      load(false);
    });
    observer.observe(frame);
  }
  return el;
}

/**
 * @param {Blob} blob
 * @param {string} alt
 * @param {() => void} onerror
 */
function image(blob, alt, onerror) {
  const src = URL.createObjectURL(blob);
  return h('img', { src, alt, onload: () => URL.revokeObjectURL(src), onerror: () => { URL.revokeObjectURL(src); onerror(); } });
}

/**
 * Shows a photo full screen. A tap zooms to its natural size around the tapped point.
 * @param {Message} m
 * @param {Blob} blob
 * @param {string} name
 */
function showFullScreen(m, blob, name) {
  const sheet = dialog(name, { cls: 'photo-view' });
  const img = image(blob, name, sheet.close);
  const stage = h('button', { type: 'button', class: 'photo-stage', 'aria-pressed': 'false', 'aria-label': t('photo.zoom') }, img);
  stage.addEventListener('click', (/** @type {MouseEvent} */ e) => {
    const box = img.getBoundingClientRect();
    const [x, y] = e.detail ? [(e.clientX - box.left) / box.width, (e.clientY - box.top) / box.height] : [0.5, 0.5];
    stage.setAttribute('aria-pressed', String(stage.getAttribute('aria-pressed') !== 'true'));
    sheet.body.scrollTo(x * sheet.body.scrollWidth - sheet.body.clientWidth / 2, y * sheet.body.scrollHeight - sheet.body.clientHeight / 2);
  });
  sheet.el.querySelector('h2').after(h('a', { class: 'icon-button', href: fileURL(m.id), download: text.fileName(m.file.name), 'aria-label': t('file.download_name', { name }) }, icon('download')));
  replace(sheet.body, stage);
}
