// @ts-check
// A photo in a conversation, and on the whole screen.
//
// A decoder is a target, and a small file can unfold to gigabytes. So the bytes are
// looked at first, and without a touch only JPEG is decoded, or what comes from oneself
// or from somebody whose key was compared.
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
const UNASKED = { bytes: 2 << 20, pixels: 13e6 };
const ASKED = { bytes: 24 << 20, pixels: 65e6 };

/** @typedef {import('../model/state.mjs').Message} Message */

const trusted = (/** @type {Message} */ m) => isOwn(m) || (state.users ?? []).some((/** @type {any} */ u) => u.id === m.from?.id && u.verified);

/**
 * The picture of a message; null for a file that is none. Its frame has one size from the start.
 * @param {Message} m
 * @param {() => Node} card what stands for any other file
 */
export function photo(m, card) {
  const size = Number(m.file.size);
  if (!m.file.complete || !TYPES.includes(m.file.media_type) || !(size <= ASKED.bytes)) return null;
  const name = text.label(m.file.name, 120);
  const frame = h('button', { type: 'button', class: 'photo-frame', 'data-focus': 'photo' });
  const el = h('div', { class: 'photo' }, frame);
  const wait = (/** @type {string} */ words) => replace(frame, glyph('photo'), h('bdi', { class: 'file-name' }, name), h('span', { class: 'quiet' }, words));
  const refuse = () => replace(el, card(), h('p', { class: 'quiet' }, t('photo.failed')));
  /** @type {Blob | null} */
  let shown = null;
  const load = async (/** @type {boolean} */ asked) => {
    try {
      const data = new Uint8Array(await (await fetched(m)).arrayBuffer());
      const is = inspect(data);
      if (!is || is.pixels > ASKED.pixels) refuse();
      else if (asked || (is.pixels <= UNASKED.pixels && (is.type === 'image/jpeg' || trusted(m)))) {
        shown = new Blob([data], { type: is.type });
        replace(frame, image(shown, t('photo.open', { name }), refuse));
      }
    } catch (e) {
      wait(errorText(e));
    }
  };
  wait(t('photo.show', { size: bytes(size) }));
  frame.addEventListener('click', () => (shown ? view(m, shown, name) : load(true)));
  if (size <= UNASKED.bytes && (m.file.media_type === 'image/jpeg' || trusted(m))) {
    const sight = new IntersectionObserver((seen) => {
      if (!seen.some((s) => s.isIntersecting)) return;
      sight.disconnect();
      load(false);
    });
    sight.observe(frame);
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
 * Fills the screen. A touch shows the picture's own size around the place touched.
 * @param {Message} m
 * @param {Blob} blob
 * @param {string} name
 */
function view(m, blob, name) {
  const d = dialog(name, { cls: 'photo-view' });
  const img = image(blob, name, d.close);
  const stage = h('button', { type: 'button', class: 'photo-stage', 'aria-pressed': 'false', 'aria-label': t('photo.zoom') }, img);
  stage.addEventListener('click', (/** @type {MouseEvent} */ e) => {
    const box = img.getBoundingClientRect();
    const [x, y] = e.detail ? [(e.clientX - box.left) / box.width, (e.clientY - box.top) / box.height] : [0.5, 0.5];
    stage.setAttribute('aria-pressed', String(stage.getAttribute('aria-pressed') !== 'true'));
    d.body.scrollTo(x * d.body.scrollWidth - d.body.clientWidth / 2, y * d.body.scrollHeight - d.body.clientHeight / 2);
  });
  d.el.querySelector('h2').after(h('a', { class: 'icon-button', href: fileURL(m.id), download: text.fileName(m.file.name), 'aria-label': t('file.download_name', { name }) }, icon('download')));
  replace(d.body, stage);
}
