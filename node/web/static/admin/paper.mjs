// @ts-check
// What is printed: it stands in an element that only the printer shows, while its dialog is open.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { drawCode } from '../qr/draw.mjs';
import { rowsOf } from '../qr/library.mjs';
import { call, session } from './calls.mjs';
import { button, named } from './parts.mjs';

/** @typedef {{ name: string, link: string, page_link?: string, password: string, expires: string }} Invitation */

const paper = /** @type {HTMLElement} */ (document.getElementById('paper'));

export const clearPaper = () => replace(paper);

/** A QR code of a text; nothing for one that is too long for any. The node draws its links with larger squares than the library would. */
export async function qr(/** @type {string} */ text) {
  const rows = await (/^outrider:|\/c\/#J5JD/.test(text) ? call('POST', '/admin/qr', { link: text }).then((code) => code.rows) : rowsOf(text)).catch(() => null);
  return rows && drawCode(rows, t('admin.qr'), '');
}

/** The form that a phone's camera opens. Phones reach the node best where this browser does. @param {Invitation} v */
const cameraLink = (v) => (location.origin.startsWith('https://') ? v.link.replace('outrider:/', location.origin) : v.page_link || v.link);

/** One page, whose halves are handed over apart. @param {Invitation} v */
export async function invitationPage(v) {
  return h('article',
    h('section', await qr(cameraLink(v)) ?? await qr(v.link), h('h2', named(v.name)), h('p', t('admin.sheet.link', { network: label(session.network), until: fullTime(v.expires) })),
      h('p', t('admin.sheet.how')), h('p', h('code', 'outrider join --file photo.jpg')), h('p', { class: 'paper-link' }, v.link)),
    h('section', h('p', t('admin.sheet.cut')), h('h2', named(v.name)), h('p', t('admin.link.password')), h('p', { class: 'secret' }, v.password), h('p', t('admin.sheet.destroy'))));
}

/**
 * Lays pages into the printer, and returns the key that prints them.
 * @param {import('./parts.mjs').Sheet} dialog
 * @param {unknown[]} pages
 */
export function printKey(dialog, pages) {
  if (dialog.el.open) replace(paper, pages);
  dialog.el.addEventListener('close', clearPaper);
  return button(t('admin.print'), () => print(), { kind: 'primary', id: 'print' });
}

/** A key that copies a text, and says so. @type {(words: string, text: string) => HTMLElement} */
export function copyKey(words, text) {
  const key = button(words, () => navigator.clipboard.writeText(text).then(() => replace(key, t('admin.copied')), () => {}), { sign: 'copy', 'aria-live': 'polite' });
  return key;
}
