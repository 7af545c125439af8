// @ts-check
// Who holds the key of the node's storage.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { button } from '../ui/parts.mjs';
import { english, field, form, notice, passwordField, quiet, request, result } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */
/** @typedef {import('./parts.mjs').Storage} Storage */

const TIMEOUT_S = 120;
const SECRET = { type: 'password', maxlength: 1000 };

const describe = (/** @type {Storage} */ { method }) => t(`panel.storage.by.${['none', 'passphrase'].includes(method) ? method : 'device'}`);

/** The request with which an admin makes words for somebody who lacks the passphrase. @param {string} text */
function requestView(text) {
  const area = h('textarea', { id: 'storage-request', rows: 4, readOnly: true, 'aria-label': t('panel.storage.request'), onfocus: () => area.select() }, text);
  return h('details', h('summary', t('panel.storage.request')), area);
}

/** @type {(sheet: import('./parts.mjs').Sheet, state: Storage, locks: boolean) => void} */
function showChange(sheet, state, locks) {
  const current = field('storage-current', t('panel.storage.current'), { ...SECRET, required: true });
  const first = field('storage-passphrase', t('panel.storage.new'), { ...SECRET, required: true });
  const again = field('storage-again', t('panel.storage.again'), { ...SECRET, required: true });
  const duress = field('storage-duress', t('panel.storage.duress'), SECRET);
  const password = passwordField();
  const parts = [
    notice(t(locks ? 'panel.storage.by.passphrase' : 'panel.storage.by.none')),
    state.method !== 'none' && [current.el, state.request && requestView(state.request)],
    locks && [first.el, again.el, duress.el], password.el,
  ];
  sheet.show(form('storage-save', t(locks ? 'panel.storage.set' : 'panel.storage.remove'), parts, async () => {
    if (first.value() !== again.value()) throw Object.assign(new Error(), { words: t('panel.storage.differ') });
    const made = await request('POST', '/storage', { current: current.value(), passphrase: first.value(), duress: duress.value(), password: password.value() }, TIMEOUT_S);
    sheet.show(made.warning ? notice(english(made.warning)) : result(describe(made)), locks && state.method === 'none' && quiet(t('panel.storage.chips')),
      made.words && [notice(t('panel.storage.words')), h('p', h('code', { id: 'storage-words' }, made.words))]);
  }, locks ? 'primary' : 'danger'));
}

/** @type {Topic} */
export const storage = {
  id: 'storage',
  icon: 'lock',
  summary: (node) => t(node.storage.method === 'none' ? 'panel.storage.off' : 'panel.storage.on'),
  open(sheet, { storage: state }) {
    if (!state.encrypted) return sheet.show(h('p', describe(state)), quiet(t('panel.storage.unencrypted')));
    return sheet.show(h('p', describe(state)), button(t('panel.storage.set'), () => showChange(sheet, state, true), { id: 'storage-set', kind: 'wide' }),
      state.method !== 'none' && button(t('panel.storage.remove'), () => showChange(sheet, state, false), { id: 'storage-remove', kind: 'wide' }));
  },
};
