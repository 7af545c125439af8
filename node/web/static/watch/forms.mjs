// @ts-check
// What the dialogs for watch mode and phone apps share.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { errorText, ruled } from '../ui/parts.mjs';

export const forbiddenBy = (/** @type {string} */ group) => h('p', { class: 'notice' }, icon('lock'), h('span', ruled('watch.forbidden', group)));

/** @param {{code?: string}} e */
function failure(e) {
  if (e.code === 'bad_password') return t('keep.wrong_password');
  if (e.code === 'bad_passphrase') return t('keep.passphrase.wrong');
  return e.code === 'weak_passphrase' ? t('keep.passphrase.weak') : errorText(e);
}

/**
 * A form that is confirmed with the password.
 * @param {string} id
 * @param {string} label
 * @param {(password: string) => Promise<unknown>} submit
 * @param {{kind?: string, name?: string, autocomplete?: string, more?: unknown}} [options] `name` labels the input, and `more` follows it
 */
export function passwordForm(id, label, submit, { kind = 'primary', name = t('login.password'), autocomplete = 'current-password', more = null } = {}) {
  const input = h('input', { id: `${id}-password`, type: 'password', autocomplete, maxlength: 1000 });
  const error = h('p', { class: 'error', role: 'alert' });
  const go = h('button', { type: 'submit', class: `button wide ${kind}`, id: `${id}-submit` }, label);
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    replace(error);
    go.disabled = true;
    if (input.value) await submit(input.value).catch((e) => replace(error, icon('warn'), h('span', failure(e))));
    go.disabled = false;
    input.focus();
    input.select();
  };
  return h('form', { class: 'password-form', novalidate: true, onsubmit }, h('div', { class: 'field' }, h('label', { for: input.id }, name), input), more, error, go);
}
