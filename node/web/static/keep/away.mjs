// @ts-check
// What the page shows if it loads while the node is unreachable. The page then lacks the key to the
// browser's stored data, so it shows no names or messages. If the browser has an offline copy of
// recent chats, the page offers to unlock that with the password. Otherwise the user can write
// messages to the chat named in the URL, which are stored encrypted until the next login.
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
 * Adds the offline options to the card that reports the unreachable node.
 * @param {HTMLElement} card
 * @param {(copy: recent.Copy) => void} show
 */
export async function away(card, show) {
  const [lastUser, stored] = await Promise.all([slot(), recent.stored(), prepare()]);
  if (stored) {
    card.append(h('p', { class: 'away-kept' }, icon('lock'), h('span', t('keep.away.copy'))),
      passwordForm('offline', t('keep.away.open'), (passphrase) => recent.unlock(passphrase).then((copy) => copy && card.isConnected && show(copy)),
        { name: t('keep.passphrase'), autocomplete: 'off' }));
    return;
  }
  if (!lastUser) return;
  if (lastUser.count) card.append(h('p', { class: 'away-kept', id: 'away-kept' }, icon('lock'), h('span', t('keep.away.kept', { n: lastUser.count }))));
  const to = /^#\/chats\/([cu]\/[\w-]+)/.exec(location.hash)?.[1];
  if (!to) return;
  const draftId = newKey();
  const began = Date.now();
  let at = began;
  const list = h('ol', { class: 'waiting', 'aria-live': 'polite' });
  const input = h('textarea', { id: 'away-text', rows: 3, dir: 'auto', maxlength: 8000 });
  const send = (/** @type {Event} */ e) => {
    e.preventDefault();
    if (!input.value.trim()) return;
    at = Math.max(Date.now(), at + 1);
    lastUser.change([[newKey(), { kind: 'text', to, at, text: input.value }], [draftId, null]]);
    list.append(h('li', { class: 'waits away' }, h('div', { class: 'waits-bubble' }, h('p', { class: 'text', dir: 'auto' }, text.plain(input.value)),
      h('p', { class: 'waits-words' }, icon('queued'), h('span', t('keep.waits'))))));
    input.value = '';
  };
  input.addEventListener('input', () => lastUser.change([[draftId, input.value ? { kind: 'draft', to, at: began, text: input.value } : null]]));
  sendOnEnter(input, () => input.form.requestSubmit());
  card.append(list, h('form', { class: 'away-form', novalidate: true, onsubmit: send },
    h('div', { class: 'field' }, h('label', { for: 'away-text' }, t('keep.away.write')), input),
    h('button', { type: 'submit', class: 'button primary wide' }, icon('send'), h('span', t('compose.send')))));
}
