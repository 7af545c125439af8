// @ts-check
// The clipboard.
import { h } from '../lib/dom.mjs';

/**
 * Copies a text and says whether that worked. A page without TLS has no clipboard but the old command.
 * @param {string} text
 */
export async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text).then(() => true, () => false);
  const before = /** @type {HTMLElement | null} */ (document.activeElement);
  const field = h('textarea', { class: 'vh', value: text, readOnly: true });
  (document.querySelector('dialog:modal') ?? document.body).append(field);
  field.select();
  const done = document.execCommand('copy');
  field.remove();
  before?.focus();
  return done;
}
