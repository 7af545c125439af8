// @ts-check
// Single sign-on: confirm a code at the identity provider, then give the password of one's keys.
import { h, replace } from '../lib/dom.mjs';
import { phoneChoice } from '../lib/myphone.mjs';
import { call } from './calls.mjs';
import { away, enter, explain, field, form, newPassword } from './forms.mjs';
import { say } from './words.mjs';

/** @typedef {(title: string, ...parts: unknown[]) => void} Show */

const back = () => h('div', { class: 'door-more' }, away('door-login', say('login'), '/'));

/** @param {Show} show */
export async function signOn(show) {
  show(say('sso.title'), h('p', { role: 'status' }, say('working')), back());
  try {
    const { id, url, code } = await call('POST', '/sso/begin', {});
    const copied = h('span', say('link.copy')); // the app never navigates to another site
    const copy = () => navigator.clipboard?.writeText(url).then(() => replace(copied, say('link.copied')), () => {});
    show(say('sso.title'), form('sso-check', say('code.next'), [
      h('p', say('sso.intro')), h('p', { class: 'door-words', id: 'sso-code' }, code),
      h('button', { type: 'button', class: 'button wide', id: 'sso-copy', onclick: copy }, copied),
      h('p', { class: 'quiet door-number', id: 'sso-url' }, url),
    ], async () => askPassword(show, id, await call('POST', '/sso/check', { id }))), back());
  } catch (cause) {
    show(say('sso.title'), h('p', { class: 'error', role: 'alert' }, explain(cause)), back());
  }
}

/** @type {(show: Show, id: string, who: { name: string, new: boolean }) => void} */
function askPassword(show, id, who) {
  const own = h('input', { id: 'door-password', type: 'password', autocomplete: 'current-password', maxlength: 1000 });
  const password = who.new ? newPassword('') : { fields: [field(own.id, say('account.old'), own)], value: () => own.value };
  show(say('sso.title'), form('door-form', who.new ? say('password.set') : say('code.next'), [h('p', say('sso.password', { name: who.name })), ...password.fields, phoneChoice()], async () => {
    await call('POST', '/sso/finish', { id, password: password.value() });
    await enter(password.value());
  }), back());
}
