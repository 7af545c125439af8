// @ts-check
// Asks in which size photos go, and says what each size costs.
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

const MOST_BYTES = 64 << 20; // of a photo that is opened here
const SIZES = /** @type {const} */ (['small', 'medium', 'full']);

/** The node knows a link's class and not its speed: these are the slow ends of the classes, in kb/s. */
const RATES = { radio: 9.6, wifi: 200, lan: 10000 };

/** @typedef {import('./shrink.mjs').Forms} Forms */

export const isPhoto = (/** @type {File} */ file) => /^image\/(?!svg)/.test(file.type) || /\.(jpe?g|png|webp|hei[cf]|avif|dng)$/i.test(file.name);

/** The class of the slowest link that is up; '' without one. */
async function slowestLink() {
  const links = await api.links().catch(() => []);
  return /** @type {(keyof typeof RATES)[]} */ (Object.keys(RATES)).find((c) => links.some((/** @type {any} */ l) => l.up && l.class === c)) ?? '';
}

/**
 * Asks about held entries of the outbox. Closed without an answer, they stay as rows.
 * @param {string[]} ids
 */
export async function choose(ids) {
  /** @type {string[]} */
  const urls = [];
  let left = ids;
  ids.forEach((id) => outbox.hide(id, true));
  const d = dialog(t('photo.title', { n: ids.length }), { cls: 'photo-choose', onclose: () => {
    urls.forEach((url) => URL.revokeObjectURL(url));
    left.forEach((id) => outbox.hide(id, false));
  } });
  replace(d.body, h('p', { class: 'empty', role: 'status' }, t('photo.preparing')));
  const link = slowestLink();
  /** @type {Map<string, Forms>} */
  const photos = new Map();
  for (const id of ids) {
    const forms = await load(id).catch(() => null);
    if (forms) photos.set(id, forms);
    else outbox.local(id).missing = true;
  }
  if (!photos.size) d.close();
  if (!d.el.open) return;
  const end = (/** @type {(id: string, forms: Forms) => void} */ each) => {
    left = ids.filter((id) => !photos.has(id));
    photos.forEach((forms, id) => each(id, forms));
    d.close();
  };
  const all = [...photos.values()];
  const strip = h('div', { class: 'photo-strip' }, all.map((f) => {
    const name = text.label(f.original.name, 80);
    if (!f.shown || !f.small) return h('p', { class: 'photo-none' }, icon('files'), h('bdi', name));
    urls.push(URL.createObjectURL(f.small));
    return h('img', { src: urls.at(-1), alt: name });
  }));
  const last = [...photos.keys()].at(-1) ?? '';
  replace(d.body, strip, captionField(entries.get(last)?.to ?? ''), question(all, link, () => end((id) => outbox.remove(id)), (size) => end((id, forms) => {
    const e = entries.get(id);
    if (e) outbox.addFile(e.to, /** @type {File} */ (forms[size]), { options: e.options, replaces: id, caption: id === last ? takeCaption(e.to) : undefined });
  })));
  d.body.querySelector('#photo-send:enabled')?.focus();
}

/** @returns {Promise<Forms | null>} */
async function load(/** @type {string} */ id) {
  const e = entries.get(id);
  if (!e) return null;
  const original = new File([await whole(id, e.size)], e.name, { type: e.type });
  return e.size > MOST_BYTES ? { original, small: null, medium: null, full: null, place: false, shown: false } : formsOf(original);
}

/**
 * @param {Forms[]} all
 * @param {Promise<keyof typeof RATES | ''>} asked the link; nothing waits for a node that is away
 * @param {() => void} discard
 * @param {(size: typeof SIZES[number] | 'original') => void} send
 */
function question(all, asked, discard, send) {
  let rate = RATES.radio;
  const can = (/** @type {typeof SIZES[number]} */ size) => all.every((f) => f[size]);
  const cost = (/** @type {typeof SIZES[number] | 'original'} */ size) => {
    const n = all.reduce((sum, f) => sum + (f[size]?.size ?? 0), 0);
    return [h('span', bytes(n)), h('span', t('photo.about', { span: span(Math.max(1, n * 8 / 1000 / rate)) }))];
  };
  let size = /** @type {const} */ (['medium', 'small', 'full']).find(can);
  const keep = h('input', { type: 'checkbox', id: 'photo-keep' });
  const keys = h('div', { class: 'photo-sizes' });
  const note = h('p', { role: 'status' });
  const go = button(t('compose.send'), () => send(keep.checked || !size ? 'original' : size), /** @type {any} */ ({ kind: 'primary', iconName: 'send', id: 'photo-send' }));
  const paint = () => {
    const place = all.some((f) => f.place);
    replace(keys, SIZES.map((s) => {
      const usable = keep.checked ? s === 'full' : can(s);
      return h('label', { class: 'choice-key' },
        h('input', { type: 'radio', name: 'photo-size', value: s, disabled: !usable, checked: keep.checked ? usable : s === size, onchange: () => { size = s; } }),
        h('span', { class: 'choice-face' }, h('strong', t(`photo.size.${s}`)), usable ? cost(keep.checked ? 'original' : s) : null));
    }));
    const warns = keep.checked || !size;
    note.className = warns ? 'notice' : 'photo-note';
    replace(note, icon(warns ? 'warn' : 'shield'), h('span', t(keep.checked ? (place ? 'photo.kept_place' : 'photo.kept') : !size ? 'photo.cannot_clean' : place ? 'photo.cleaned_place' : 'photo.cleaned')));
    go.disabled = !size && !keep.checked;
  };
  const over = h('p', { class: 'quiet' }, t('photo.link.none', { rate }));
  keep.addEventListener('change', paint);
  paint();
  asked.then((link) => {
    if (!link) return;
    const focused = keys.contains(document.activeElement);
    rate = RATES[link];
    replace(over, t(`photo.link.${link}`, { rate }));
    paint();
    if (focused) keys.querySelector(':checked')?.focus();
  });
  return [
    h('fieldset', { class: 'choice' }, h('legend', { class: 'vh' }, t('photo.size')), keys),
    over, note,
    h('label', { class: 'check', for: 'photo-keep' }, keep, h('span', t('photo.keep'))),
    h('div', { class: 'actions' }, button(t('photo.discard'), discard), go),
  ];
}
