// @ts-check
// Web addresses in a message. Neither a reader's page nor its node contacts them, and the page opens
// nothing outside itself: it shows an address as a browser reads it, to be copied.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { forbidden } from '../model.mjs';
import { button, dialog, ruled } from '../ui/parts.mjs';

const MOST = 3;
const ADDRESS = /\bhttps?:\/\/[^\s<>"]{1,2000}/giu;

/** @returns {URL[]} none with a user's name in it, which only serves to pass for another host */
export function addresses(/** @type {string} */ words) {
  const found = new Map();
  for (const [typed] of words.matchAll(ADDRESS)) {
    const bare = typed.replace(typed.includes('(') ? /[.,;:!?]{1,8}$/ : /[.,;:!?)]{1,8}$/, '');
    try {
      const url = new URL(bare);
      if (!url.username && !url.password) found.set(url.href, url);
    } catch { /* it is text */ }
    if (found.size === MOST) break;
  }
  return [...found.values()];
}

/** The keys below a text, each with the host that it leads to as the browser reads it. */
export function links(/** @type {{text?: string}} */ m) {
  const found = addresses(String(m.text ?? ''));
  return found.length ? h('p', { class: 'links' }, found.map((url) => button(url.host, () => ask(url)))) : null;
}

function ask(/** @type {URL} */ url) {
  const { body } = dialog(t('rules.link'));
  const what = h('p', { role: 'status' }, t('rules.link.what'));
  const copy = async () => {
    if (forbidden('links')) return replace(what, ruled('rules.link.off', forbidden('links')));
    return replace(what, await navigator.clipboard?.writeText(url.href).then(() => t('position.copied'), () => null) ?? t('position.copy_failed'));
  };
  replace(body, h('p', { class: 'address' }, h('code', text.label(url.href, 8000))), what,
    h('div', { class: 'actions' }, button(t('rules.link.copy'), copy, /** @type {object} */ ({ kind: 'primary', id: 'link-copy' }))));
}
