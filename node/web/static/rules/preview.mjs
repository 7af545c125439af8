// @ts-check
// The key that puts the title of a web page below the text. Only the writer's node asks the page.
import * as api from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden, on } from '../model.mjs';
import { button, errorText } from '../ui/parts.mjs';
import { addresses } from './links.mjs';
import { setting } from './setting.mjs';

/** Returns what ends it. */
export function linkPreview(/** @type {import('../ui/composer.mjs').Composer} */ c) {
  let done = ''; // the address whose preview is in the field
  const first = () => addresses(c.input.value)[0]?.href ?? '';
  const add = async () => {
    const asked = first();
    key.disabled = true;
    c.say('');
    try {
      const { text } = await api.call('POST', '/link-preview', { body: { text: asked } });
      if (first() !== asked) return; // the text has gone meanwhile
      done = asked;
      c.input.value = `${c.input.value.trimEnd()}\n${text}`;
      c.input.dispatchEvent(new Event('input'));
      c.focus();
    } catch (e) {
      c.say(errorText(e));
    } finally {
      key.disabled = false;
    }
  };
  const key = button(t('rules.preview'), add, /** @type {object} */ ({ id: 'compose-preview' }));
  const row = h('div', { class: 'preview-key' }, key);
  const paint = () => {
    const now = setting('link-previews').value && !forbidden('links') ? first() : '';
    done = now && done;
    row.hidden = now === done;
  };
  c.form.before(row);
  c.input.addEventListener('input', paint);
  paint();
  return on(['policy', 'drafts'], paint);
}
