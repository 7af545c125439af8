// @ts-check
// The dialog that asks at which size to send photos, and shows each size's bytes and transfer time.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { bytes, span, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { button, dialog } from '../ui/parts.mjs';
import { whole } from '../keep/files.mjs';
import * as outbox from '../keep/outbox.mjs';
import { entries } from '../keep/shelf.mjs';
import { captionField, takeCaption } from './caption.mjs';
import { formsOf } from './shrink.mjs';

const MAX_DECODED_BYTES = 64 << 20; // larger photos are not opened
const SIZES = /** @type {const} */ (['small', 'medium', 'full']);

/**
 * Assumed link speeds in kb/s, for a path whose rate the node does not know: the low end of each
 * class of link.
 */
const RATES = { radio: 9.6, wifi: 200, lan: 10000 };

/** @typedef {import('./shrink.mjs').Forms} Forms */

export const isPhoto = (/** @type {File} */ file) => /^image\/(?!svg)/.test(file.type) || /\.(jpe?g|png|webp|hei[cf]|avif|dng)$/i.test(file.name);

/** @typedef {{basis: string, rate: number}} Estimate the rate in kb/s, and what it is taken from: the path, or a class of link */

/**
 * Returns the rate of the path to a conversation, or else that of the slowest link that is up.
 * @param {string} to
 * @returns {Promise<Estimate | null>}
 */
async function estimateRate(to) {
  const [bps, links] = await Promise.all([api.pathRate(to), api.links().catch(() => [])]);
  if (bps) return { basis: 'path', rate: Math.round(bps / 100) / 10 };
  const slowest = Object.entries(RATES).find(([c]) => links.some((/** @type {any} */ l) => l.up && l.class === c));
  return slowest ? { basis: slowest[0], rate: slowest[1] } : null;
}

/**
 * Shows the dialog for photos that are held back in the outbox, given their entry IDs. If the
 * dialog is closed without an answer, the photos stay in the chat as unsent messages.
 * @param {string[]} ids
 */
export async function choose(ids) {
  /** @type {string[]} */
  const urls = [];
  let unanswered = ids;
  ids.forEach((id) => outbox.hide(id, true));
  const sheet = dialog(t('photo.title', { n: ids.length }), { cls: 'photo-choose', onclose: () => {
    urls.forEach((url) => URL.revokeObjectURL(url));
    unanswered.forEach((id) => outbox.hide(id, false));
  } });
  replace(sheet.body, h('p', { class: 'empty', role: 'status' }, t('photo.preparing')));
  const estimate = estimateRate(entries.get(ids[0])?.to ?? '');
  /** @type {Map<string, Forms>} */
  const photos = new Map();
  for (const id of ids) {
    const forms = await loadForms(id).catch(() => null);
    if (forms) photos.set(id, forms);
    else outbox.local(id).missing = true;
  }
  if (!photos.size) sheet.close();
  if (!sheet.el.open) return;
  const finish = (/** @type {(id: string, forms: Forms) => void} */ each) => {
    unanswered = ids.filter((id) => !photos.has(id));
    photos.forEach((forms, id) => each(id, forms));
    sheet.close();
  };
  const all = [...photos.values()];
  const strip = h('div', { class: 'photo-strip' }, all.map((f) => {
    const name = text.label(f.original.name, 80);
    if (!f.shown || !f.small) return h('p', { class: 'photo-none' }, icon('files'), h('bdi', name));
    urls.push(URL.createObjectURL(f.small));
    return h('img', { src: urls.at(-1), alt: name });
  }));
  const last = [...photos.keys()].at(-1) ?? '';
  replace(sheet.body, strip, captionField(entries.get(last)?.to ?? ''), sizeChooser(all, estimate, () => finish((id) => outbox.remove(id)), (size) => finish((id, forms) => {
    const e = entries.get(id);
    if (e) outbox.addFile(e.to, /** @type {File} */ (forms[size]), { options: e.options, replaces: id, photo: true, caption: id === last ? takeCaption(e.to) : undefined });
  })));
  sheet.body.querySelector('#photo-send:enabled')?.focus();
}

/** @returns {Promise<Forms | null>} */
async function loadForms(/** @type {string} */ id) {
  const e = entries.get(id);
  if (!e) return null;
  const original = new File([await whole(id, e.size)], e.name, { type: e.type });
  return e.size > MAX_DECODED_BYTES ? { original, small: null, medium: null, full: null, place: false, shown: false } : formsOf(original);
}

/**
 * @param {Forms[]} all
 * @param {Promise<Estimate | null>} estimate the dialog does not wait for it, because the node may be unreachable
 * @param {() => void} discard
 * @param {(size: typeof SIZES[number] | 'original') => void} send
 */
function sizeChooser(all, estimate, discard, send) {
  let rate = RATES.radio;
  const available = (/** @type {typeof SIZES[number]} */ size) => all.every((f) => f[size]);
  const cost = (/** @type {typeof SIZES[number] | 'original'} */ size) => {
    const n = all.reduce((sum, f) => sum + (f[size]?.size ?? 0), 0);
    return [h('span', bytes(n)), h('span', t('photo.about', { span: span(Math.max(1, n * 8 / 1000 / rate)) }))];
  };
  let size = /** @type {const} */ (['medium', 'small', 'full']).find(available);
  const keepOriginal = h('input', { type: 'checkbox', id: 'photo-keep' });
  const sizeOptions = h('div', { class: 'photo-sizes' });
  const note = h('p', { role: 'status' });
  const sendButton = button(t('compose.send'), () => send(keepOriginal.checked || !size ? 'original' : size), /** @type {any} */ ({ kind: 'primary', iconName: 'send', id: 'photo-send' }));
  const paint = () => {
    const hasPosition = all.some((f) => f.place);
    replace(sizeOptions, SIZES.map((s) => {
      const usable = keepOriginal.checked ? s === 'full' : available(s);
      return h('label', { class: 'choice-key' },
        h('input', { type: 'radio', name: 'photo-size', value: s, disabled: !usable, checked: keepOriginal.checked ? usable : s === size, onchange: () => { size = s; } }),
        h('span', { class: 'choice-face' }, h('strong', t(`photo.size.${s}`)), usable ? cost(keepOriginal.checked ? 'original' : s) : null));
    }));
    const warns = keepOriginal.checked || !size;
    note.className = warns ? 'notice' : 'photo-note';
    replace(note, icon(warns ? 'warn' : 'shield'), h('span', t(keepOriginal.checked ? (hasPosition ? 'photo.kept_place' : 'photo.kept') : !size ? 'photo.cannot_clean' : hasPosition ? 'photo.cleaned_place' : 'photo.cleaned')));
    sendButton.disabled = !size && !keepOriginal.checked;
  };
  const linkNote = h('p', { class: 'quiet' }, t('photo.link.none', { rate }));
  keepOriginal.addEventListener('change', paint);
  paint();
  estimate.then((known) => {
    if (!known) return;
    const focused = sizeOptions.contains(document.activeElement);
    rate = known.rate;
    replace(linkNote, t(`photo.link.${known.basis}`, { rate }));
    paint();
    if (focused) sizeOptions.querySelector(':checked')?.focus();
  });
  return [
    h('fieldset', { class: 'choice' }, h('legend', { class: 'vh' }, t('photo.size')), sizeOptions),
    linkNote, note,
    h('label', { class: 'check', for: 'photo-keep' }, keepOriginal, h('span', t('photo.keep'))),
    h('div', { class: 'actions' }, button(t('photo.discard'), discard), sendButton),
  ];
}
