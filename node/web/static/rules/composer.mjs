// @ts-check
// The composer's policy features: quick answers, and limits on file size and message lifetime.
import { h, replace } from '../lib/dom.mjs';
import { bytes, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { on } from '../model.mjs';
import { button } from '../ui/parts.mjs';
import { isPhoto } from '../photo/choose.mjs';
import { limit, setting } from './setting.mjs';

/** @typedef {import('../ui/composer.mjs').Composer} Composer */

/**
 * Adds a row of buttons that each send a preset text. The row is hidden while the input field has
 * text, because a tap would replace that text. Returns a cleanup function.
 */
export function quickAnswers(/** @type {Composer} */ composer) {
  const row = h('div', { class: 'quick', id: 'compose-quick', role: 'group', 'aria-label': t('rules.quick') });
  let shown = '';
  const paint = () => {
    const { value } = setting('quick-answer');
    row.hidden = !value;
    if (shown === value) return;
    shown = value;
    replace(row, value.split('\n').map((words) => button(text.label(words, 40), () => composer.sendText(words), /** @type {object} */ ({ title: text.label(words, 400) }))));
  };
  composer.form.before(row);
  paint();
  return on('policy', paint);
}

/**
 * Refuses oversized files before they are uploaded, and hides the lifetimes that the node would
 * shorten. Returns a cleanup function.
 */
export function limits(/** @type {Composer} */ composer) {
  composer.refusal = (files) => {
    const maxBytes = limit('max-file');
    if (!files.some((f) => f.size > maxBytes && !isPhoto(f))) return ''; // a photo may be made smaller
    return t('rules.too_large', { group: text.label(setting('max-file').group, 40), size: bytes(maxBytes) });
  };
  const paint = () => {
    for (const radio of /** @type {NodeListOf<HTMLInputElement>} */ (composer.choices.querySelectorAll('input[name="ttl"]'))) {
      /** @type {HTMLElement} */ (radio.parentElement).hidden = Number(radio.value) > limit('max-lifetime');
    }
  };
  paint();
  return on('policy', paint);
}
