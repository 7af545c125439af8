// @ts-check
// Copying to the clipboard.
import { h } from '../lib/dom.mjs';

/**
 * Copies a text and reports whether that worked. Without TLS there is no Clipboard API, so it falls
 * back to execCommand.
 * @param {string} text
 */
export async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text).then(() => true, () => false);
  const previousFocus = /** @type {HTMLElement | null} */ (document.activeElement);
  const field = h('textarea', { class: 'vh', value: text, readOnly: true });
  (document.querySelector('dialog:modal') ?? document.body).append(field);
  field.select();
  const copied = document.execCommand('copy');
  field.remove();
  previousFocus?.focus();
  return copied;
}
