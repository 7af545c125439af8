// @ts-check
// Quick answers, and the limits of files and lifetimes, in the composer.
import { h, replace } from '../lib/dom.mjs';
import { bytes, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { on } from '../model.mjs';
import { button } from '../ui/parts.mjs';
import { isPhoto } from '../photo/choose.mjs';
import { limit, setting } from './setting.mjs';

/** @typedef {import('../ui/composer.mjs').Composer} Composer */

/** A row of keys, each of which sends its text. It gives way to what is typed, which a tap would replace. */
export function quickAnswers(/** @type {Composer} */ c) {
  const row = h('div', { class: 'quick', id: 'compose-quick', role: 'group', 'aria-label': t('rules.quick') });
  let shown = '';
  const paint = () => {
    const { value } = setting('quick-answer');
    row.hidden = !value;
    if (shown !== (shown = value)) replace(row, value.split('\n').map((words) => button(text.label(words, 40), () => c.sendText(words), /** @type {object} */ ({ title: text.label(words, 400) }))));
  };
  c.form.before(row);
  paint();
  return on('policy', paint);
}

/** Says before an upload what the node would say after it, and offers no lifetime that it would shorten. */
export function limits(/** @type {Composer} */ c) {
  c.refusal = (files) => {
    const most = limit('max-file');
    if (!files.some((f) => f.size > most && !isPhoto(f))) return ''; // a photo may be made smaller
    return t('rules.too_large', { group: text.label(setting('max-file').group, 40), size: bytes(most) });
  };
  const paint = () => {
    for (const radio of /** @type {NodeListOf<HTMLInputElement>} */ (c.choices.querySelectorAll('input[name="ttl"]'))) {
      /** @type {HTMLElement} */ (radio.parentElement).hidden = Number(radio.value) > limit('max-lifetime');
    }
  };
  paint();
  return on('policy', paint);
}
