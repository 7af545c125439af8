// @ts-check
// Who is typing. A sign that cannot go now is not sent later.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { listen, state } from '../model.mjs';
import { nameText } from '../ui/parts.mjs';

const EVERY_MS = 3000;
const SHOWN_MS = 7000; // one sign may be lost

/** Tells of the user's typing, and shows that of others. Returns what ends that. */
export function typing(/** @type {import('../ui/composer.mjs').Composer} */ c) {
  const line = h('p', { class: 'typing', id: 'compose-typing', hidden: true });
  c.el.prepend(line);
  let told = -Infinity;
  c.input.addEventListener('input', () => {
    const live = state.connection === 'live' && /** @type {any} */ (state.policy)?.switches?.typing;
    if (!live || !c.input.value || performance.now() - told < EVERY_MS) return;
    told = performance.now();
    api.call('POST', '/typing', /** @type {any} */ ({ body: { in: c.to }, quiet: true })).catch(() => {});
  });
  /** @type {Map<string, number>} timers, by who types */
  const who = new Map();
  const mark = (/** @type {string} */ id, /** @type {boolean} */ types) => {
    clearTimeout(who.get(id));
    if (types) who.set(id, setTimeout(mark, SHOWN_MS, id, false));
    else who.delete(id);
    const one = /** @type {any[]} */ (state.users ?? []).find((u) => who.has(u.id));
    line.hidden = who.size === 0;
    replace(line, who.size > 1 ? t('rules.typing_many') : t('rules.typing', { name: nameText(one) }));
  };
  const stop = listen((type, data) => {
    if (data?.in !== c.to) return;
    if (type === 'typing') mark(String(data.user_id), true);
    else if (type === 'message') mark(String(data.from?.id), false);
  });
  return () => {
    stop();
    who.forEach((timer) => clearTimeout(timer));
  };
}
