// @ts-check
// Key verification by QR code: one user shows a fingerprint, and the other scans and compares it.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { drawCode } from './draw.mjs';
import { rowsOf } from './library.mjs';
import { scan } from './scan.mjs';

const PREFIX = 'OUTRIDER KEY '; // not a URL, so a camera app has nothing to open

/** @typedef {{fingerprint?: string}} Holder */

const codeOf = (/** @type {Holder} */ user) => PREFIX + String(user.fingerprint).replaceAll(' ', '');

/**
 * Returns an element with the user's own QR code. Its light background brightens the screen, so
 * show it only on request.
 * @param {Holder} self
 */
export function ownCode(self) {
  const el = h('div', { class: 'own-code' });
  rowsOf(codeOf(self)).then(
    (rows) => replace(el, drawCode(rows, t('key.code'), 'key-qr')).scrollIntoView({ block: 'nearest' }),
    () => replace(el, h('p', { class: 'error', role: 'alert' }, t('error.unreachable'))));
  return el;
}

/**
 * Scans a code and reports whether it matches the user's key. Returns null if nothing was scanned.
 * @param {Holder} user
 */
export async function scanKey(user) {
  const found = await scan(new RegExp(`^${PREFIX}\\d{30}$`));
  return found ? found === codeOf(user) : null;
}
