// @ts-check
// Typing indicators. An indicator that cannot be sent at once is dropped, not queued.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { listen, state } from '../model.mjs';
import { nameText } from '../ui/parts.mjs';

const SEND_INTERVAL_MS = 3000;
const SHOWN_MS = 7000; // outlasts one lost indicator

/** Reports the user's typing and shows that of others. Returns a cleanup function. */
export function typing(/** @type {import('../ui/composer.mjs').Composer} */ composer) {
  const line = h('p', { class: 'typing', id: 'compose-typing', hidden: true });
  composer.el.prepend(line);
  let lastSent = -Infinity;
  composer.input.addEventListener('input', () => {
    const live = state.connection === 'live' && /** @type {any} */ (state.policy)?.switches?.typing;
    if (!live || !composer.input.value || performance.now() - lastSent < SEND_INTERVAL_MS) return;
    lastSent = performance.now();
    api.call('POST', '/typing', /** @type {any} */ ({ body: { in: composer.to }, quiet: true })).catch(() => {});
  });
  /**
   * Expiry timers by user ID.
   * @type {Map<string, number>}
   */
  const typists = new Map();
  const setTyping = (/** @type {string} */ id, /** @type {boolean} */ isTyping) => {
    clearTimeout(typists.get(id));
    if (isTyping) typists.set(id, setTimeout(setTyping, SHOWN_MS, id, false));
    else typists.delete(id);
    const typist = /** @type {any[]} */ (state.users ?? []).find((u) => typists.has(u.id));
    line.hidden = typists.size === 0;
    replace(line, typists.size > 1 ? t('rules.typing_many') : t('rules.typing', { name: nameText(typist) }));
  };
  const stop = listen((type, data) => {
    if (data?.in !== composer.to) return;
    if (type === 'typing') setTyping(String(data.user_id), true);
    else if (type === 'message') setTyping(String(data.from?.id), false);
  });
  return () => {
    stop();
    typists.forEach((timer) => clearTimeout(timer));
  };
}
