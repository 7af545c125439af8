// @ts-check
// The page that was opened while the node is away. It has no key, so it shows no name
// and no mail. It offers the offline copy, or else encrypts a message for the chat that its address names.
import { newKey } from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { sendOnEnter } from '../lib/typing.mjs';
import * as text from '../lib/text.mjs';
import { passwordForm } from '../watch/forms.mjs';
import { prepare } from './looks.mjs';
import * as recent from './recent.mjs';
import { slot } from './shelf.mjs';

/**
 * Adds to the card that says that the node is away.
 * @param {HTMLElement} card
 * @param {(copy: recent.Copy) => void} show
 */
export async function away(card, show) {
  const [last, stored] = await Promise.all([slot(), recent.stored(), prepare()]);
  if (stored) {
    card.append(h('p', { class: 'away-kept' }, icon('lock'), h('span', t('keep.away.copy'))),
      passwordForm('offline', t('keep.away.open'), (password) => recent.unlock(password).then((copy) => copy && card.isConnected && show(copy))));
    return;
  }
  if (!last) return;
  if (last.count) card.append(h('p', { class: 'away-kept', id: 'away-kept' }, icon('lock'), h('span', t('keep.away.kept', { n: last.count }))));
  const to = /^#\/chats\/([cu]\/[\w-]+)/.exec(location.hash)?.[1];
  if (!to) return;
  const draft = newKey();
  const began = Date.now();
  let at = began;
  const list = h('ol', { class: 'waiting', 'aria-live': 'polite' });
  const input = h('textarea', { id: 'away-text', rows: 3, dir: 'auto', maxlength: 8000 });
  const send = (/** @type {Event} */ e) => {
    e.preventDefault();
    if (!input.value.trim()) return;
    at = Math.max(Date.now(), at + 1);
    last.change([[newKey(), { kind: 'text', to, at, text: input.value }], [draft, null]]);
    list.append(h('li', { class: 'waits away' }, h('div', { class: 'waits-bubble' }, h('p', { class: 'text', dir: 'auto' }, text.plain(input.value)),
      h('p', { class: 'waits-words' }, icon('queued'), h('span', t('keep.waits'))))));
    input.value = '';
  };
  input.addEventListener('input', () => last.change([[draft, input.value ? { kind: 'draft', to, at: began, text: input.value } : null]]));
  sendOnEnter(input, () => input.form.requestSubmit());
  card.append(list, h('form', { class: 'away-form', novalidate: true, onsubmit: send },
    h('div', { class: 'field' }, h('label', { for: 'away-text' }, t('keep.away.write')), input),
    h('button', { type: 'submit', class: 'button primary wide' }, icon('send'), h('span', t('compose.send')))));
}
