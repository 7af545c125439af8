// @ts-check
// Erasing the node in two steps: the user's password, then a confirmation.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { dialog, errorText } from '../ui/parts.mjs';

/** Loads the texts in the user's language. */
export const prepare = () => addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default);

/** @type {(id: string, label: string, parts: unknown[], action: () => Promise<void>) => HTMLElement} */
function step(id, label, parts, action) {
  const problem = h('p', { class: 'error', role: 'alert' });
  const trigger = h('button', { type: 'submit', class: 'button danger wide', id }, h('span', label));
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    trigger.disabled = true;
    await action().catch((e) => { problem.textContent = e.code === 'wrong_state' ? t('erase.late') : errorText(e); });
    trigger.disabled = false;
  };
  return h('form', { tabindex: '-1', onsubmit }, parts, problem, trigger);
}

/** Opens the dialog. @param {() => void} logout */
export function open(logout) {
  const { el, body } = dialog(t('more.erase'));
  const show = (/** @type {HTMLElement} */ view) => {
    replace(body, view);
    view.focus(); // never the button, which a second Enter would press
  };
  const confirm = (/** @type {{confirmation: string}} */ confirmation) => {
    const sure = h('input', { type: 'checkbox', id: 'erase-sure' });
    show(step('erase-now', t('erase.now'), [h('label', { class: 'check' }, sure, h('span', t('erase.sure')))], async () => {
      if (!sure.checked) {
        sure.focus();
        return;
      }
      await call('POST', '/erase', { body: confirmation });
      el.addEventListener('close', () => logout());
      show(h('p', { id: 'erase-begun', role: 'status', tabindex: '-1' }, t('erase.begun')));
    }));
  };
  const password = h('input', { id: 'erase-password', type: 'password', autocomplete: 'off', maxlength: 1000 });
  show(step('erase-next', t('erase.next'), [h('p', t('erase.about')), h('div', { class: 'field' }, h('label', { for: password.id }, t('login.password')), password)],
    () => call('POST', '/erase/prepare', { body: { password: password.value }, quiet: true }).then(confirm)));
  password.focus();
}
