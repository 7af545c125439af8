// @ts-check
// Makes an admin key on this node, with the network's recovery phrase.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { call } from './calls.mjs';
import { away, field, form, newPassword } from './forms.mjs';
import { say } from './words.mjs';

/** @param {(title: string, ...parts: unknown[]) => void} show */
export async function askRootPhrase(show) {
  const back = h('div', { class: 'door-more' }, away('door-login', say('login'), '/'));
  if (!await call('GET', '/session').catch(() => null)) {
    show(say('newadmin.title'), h('p', { class: 'notice' }, icon('key'), h('span', say('account.login_first'))), back);
    return;
  }
  const words = h('textarea', { id: 'door-root-words', rows: 5, autocomplete: 'off', autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false', maxlength: 1000 });
  const password = newPassword('');
  const fields = [h('p', { class: 'quiet' }, say('newadmin.intro')), field(words.id, say('newadmin.words'), words), ...password.fields];
  show(say('newadmin.title'), form('door-form', say('password.set'), fields, async () => {
    await call('POST', '/recovery/admin', { words: words.value, admin_password: password.value() });
    show(say('newadmin.title'), h('p', { class: 'notice', id: 'door-admin-made', role: 'status' }, icon('key'), h('span', say('newadmin.done'))),
      h('div', { class: 'door-more' }, away('door-admin', say('newadmin.open'), '/admin/')));
  }), back);
}
