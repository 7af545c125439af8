// @ts-check
// The voice note button that is offered when no link can carry a call.
import { t } from '../lib/i18n.mjs';
import { button } from '../ui/parts.mjs';

/**
 * Returns a button that starts a voice note in the open conversation with `peer`. Returns null if
 * that conversation is not open or its composer cannot record, for example because a policy forbids
 * files. The button calls pressed() first.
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
