// @ts-check
// The composer button that appends a web page's title to the text. Only the sender's node fetches
// the page.
import * as api from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden, on } from '../model.mjs';
import { button, errorText } from '../ui/parts.mjs';
import { addresses } from './links.mjs';
import { setting } from './setting.mjs';

/** Adds the button to a composer. Returns a cleanup function. */
export function linkPreview(/** @type {import('../ui/composer.mjs').Composer} */ composer) {
  let previewedURL = '';
  const firstURL = () => addresses(composer.input.value)[0]?.href ?? '';
  const add = async () => {
    const url = firstURL();
    previewButton.disabled = true;
    composer.say('');
    try {
      const { text } = await api.call('POST', '/link-preview', { body: { text: url } });
      if (firstURL() !== url) return; // the text has changed meanwhile
      previewedURL = url;
      composer.input.value = `${composer.input.value.trimEnd()}\n${text}`;
      composer.input.dispatchEvent(new Event('input'));
      composer.focus();
    } catch (e) {
      composer.say(errorText(e));
    } finally {
      previewButton.disabled = false;
    }
  };
  const previewButton = button(t('rules.preview'), add, /** @type {object} */ ({ id: 'compose-preview' }));
  const row = h('div', { class: 'preview-key' }, previewButton);
  const paint = () => {
    const current = setting('link-previews').value && !forbidden('links') ? firstURL() : '';
    previewedURL = current && previewedURL;
    row.hidden = current === previewedURL;
  };
  composer.form.before(row);
  composer.input.addEventListener('input', paint);
  paint();
  return on(['policy', 'drafts'], paint);
}
