// @ts-check
// A key's fingerprint as a QR code: one shows it, the other's camera compares it.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { drawCode } from './draw.mjs';
import { rowsOf } from './library.mjs';
import { scan } from './scan.mjs';

const HEAD = 'OUTRIDER KEY '; // no address, so that a camera app has nothing to open

/** @typedef {{fingerprint?: string}} Holder */

const codeOf = (/** @type {Holder} */ user) => HEAD + String(user.fingerprint).replaceAll(' ', '');

/**
 * The own code. It is bright, so it shows when it is asked for.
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
 * Scans a code and tells whether it is that of the user's key; null when none was scanned.
 * @param {Holder} user
 */
export async function scanKey(user) {
  const found = await scan(new RegExp(`^${HEAD}\\d{30}$`));
  return found ? found === codeOf(user) : null;
}
