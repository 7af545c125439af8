// @ts-check
// Web addresses in a message. Neither the reader's page nor the reader's node contacts these
// addresses, and the page never opens one. The page shows each address as a browser parses it, so
// that the user can copy it.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { forbidden } from '../model.mjs';
import { button, dialog, ruled } from '../ui/parts.mjs';

const MAX_ADDRESSES = 3;
const ADDRESS = /\bhttps?:\/\/[^\s<>"]{1,2000}/giu;

/**
 * Returns the first distinct web addresses in a text. Addresses with a user name or password are
 * skipped, because those only serve to imitate another host.
 * @returns {URL[]}
 */
export function addresses(/** @type {string} */ words) {
  const found = new Map();
  for (const [typed] of words.matchAll(ADDRESS)) {
    const bare = typed.replace(typed.includes('(') ? /[.,;:!?]{1,8}$/ : /[.,;:!?)]{1,8}$/, '');
    try {
      const url = new URL(bare);
      if (!url.username && !url.password) found.set(url.href, url);
    } catch { /* not a valid URL */ }
    if (found.size === MAX_ADDRESSES) break;
  }
  return [...found.values()];
}

/** Returns a button for each address in a message, labelled with the parsed host. */
export function links(/** @type {{text?: string}} */ m) {
  const found = addresses(String(m.text ?? ''));
  return found.length ? h('p', { class: 'links' }, found.map((url) => button(url.host, () => showAddress(url)))) : null;
}

function showAddress(/** @type {URL} */ url) {
  const { body } = dialog(t('rules.link'));
  const status = h('p', { role: 'status' }, t('rules.link.what'));
  const copy = async () => {
    if (forbidden('links')) return replace(status, ruled('rules.link.off', forbidden('links')));
    return replace(status, await navigator.clipboard?.writeText(url.href).then(() => t('position.copied'), () => null) ?? t('position.copy_failed'));
  };
  replace(body, h('p', { class: 'address' }, h('code', text.label(url.href, 8000))), status,
    h('div', { class: 'actions' }, button(t('rules.link.copy'), copy, /** @type {object} */ ({ kind: 'primary', id: 'link-copy' }))));
}
