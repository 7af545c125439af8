// @ts-check
// What is offered where no link carries a voice.
import { t } from '../lib/i18n.mjs';
import { button } from '../ui/parts.mjs';

/**
 * A key that begins a voice memo in the open conversation, which is the one that was
 * called; null where the composer has none, as when a policy forbids files.
 * @param {string} peer the person's id
 * @param {() => void} pressed
 */
export function memoKey(peer, pressed) {
  const find = () => /** @type {HTMLButtonElement | null} */ (document.querySelector(`#chat[data-peer="${CSS.escape(peer)}"] #compose-voice:not(:disabled)`));
  return find() && button(t('call.memo'), () => {
    pressed();
    find()?.click();
  }, /** @type {any} */ ({ kind: 'primary', id: 'call-memo' }));
}
