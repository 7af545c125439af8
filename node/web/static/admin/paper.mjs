// @ts-check
// Printing and QR codes for the admin page. Content to print is put into an element that is visible
// only in print, and is removed when its dialog closes.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { drawCode } from '../qr/draw.mjs';
import { rowsOf } from '../qr/library.mjs';
import { call, session } from './calls.mjs';
import { button, named } from './parts.mjs';

/** @typedef {{ name: string, link: string, page_link?: string, password: string, expires: string }} Invitation */

const printArea = /** @type {HTMLElement} */ (document.getElementById('paper'));

export const clearPaper = () => replace(printArea);

/**
 * Draws text as a QR code, or returns null if the text is too long for one. Outrider links are
 * encoded by the node, because its codes have larger modules (squares) than the QR library's.
 */
export async function qr(/** @type {string} */ text) {
  const rows = await (/^outrider:|\/c\/#J5JD/.test(text) ? call('POST', '/admin/qr', { link: text }).then((code) => code.rows) : rowsOf(text)).catch(() => null);
  return rows && drawCode(rows, t('admin.qr'), '');
}

/**
 * Returns the link in a form that a phone's camera opens. This browser's HTTPS origin is preferred,
 * as the address that phones most likely reach.
 * @param {Invitation} invitation
 */
const cameraLink = (invitation) => (location.origin.startsWith('https://') ? invitation.link.replace('outrider:/', location.origin) : invitation.page_link || invitation.link);

/**
 * Builds a printable invitation. Its two halves, the link and the password, are handed over
 * separately.
 * @param {Invitation} invitation
 */
export async function invitationPage(invitation) {
  return h('article',
    h('section', await qr(cameraLink(invitation)) ?? await qr(invitation.link), h('h2', named(invitation.name)), h('p', t('admin.sheet.link', { network: label(session.network), until: fullTime(invitation.expires) })),
      h('p', t('admin.sheet.how')), h('p', { class: 'paper-link' }, invitation.link)),
    h('section', h('p', t('admin.sheet.cut')), h('h2', named(invitation.name)), h('p', t('admin.link.password')), h('p', { class: 'secret' }, invitation.password), h('p', t('admin.sheet.destroy'))));
}

/**
 * Sets the pages to print while the dialog is open, and returns a Print button.
 * @param {import('./parts.mjs').Sheet} dialog
 * @param {unknown[]} pages
 */
export function printKey(dialog, pages) {
  if (dialog.el.open) replace(printArea, pages);
  dialog.el.addEventListener('close', clearPaper);
  return button(t('admin.print'), () => print(), { kind: 'primary', id: 'print' });
}

/**
 * Returns a button that copies text to the clipboard and then reads "Copied".
 * @type {(words: string, text: string) => HTMLElement}
 */
export function copyKey(caption, text) {
  const copyButton = button(caption, () => navigator.clipboard.writeText(text).then(() => replace(copyButton, t('admin.copied')), () => {}), { sign: 'copy', 'aria-live': 'polite' });
  return copyButton;
}
