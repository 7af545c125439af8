// @ts-check
// Storage locks on the Nodes screen: who has none, recovering a locked node, and erasing a revoked one.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { backupButton } from './backups.mjs';
import { mayAll, rehearse } from './calls.mjs';
import { act, actions, button, chip, confirm, field, form, line, named, quiet, sheet } from './parts.mjs';

/** Marks a node whose report names no storage lock. @param {object} [report] */
export const lockChip = (report) => (report && !('storage_lock' in report) ? chip(t('admin.lock.none')) : null);

function showRecover() {
  const request = line('recover-request', { maxlength: 2000 });
  const s = sheet(t('admin.lock.recover'));
  s.show(form('recover', t('admin.next'), [field(t('admin.lock.request'), request)], async () => {
    const answer = await act('/admin/storage/recover', { request: request.value });
    s.show(h('p', named(answer.name), ' ', h('code', answer.node.slice(0, 8))), quiet(t('admin.lock.words')), h('p', { class: 'strong', id: 'recover-words', lang: 'en' }, answer.words));
  }));
}

/** Asks whether a revoked node is to erase itself. @param {string} node id */
function confirmErase(node) {
  confirm(t('admin.erase'), [h('p', h('code', node)), h('p', t('admin.erase.about'))], () => act('/admin/erase', { node }).then(() => t('admin.sent')), true);
}

/** @param {string} [id] */
function showErase(id = '') {
  const node = line('erase-node', { value: id });
  sheet(t('admin.erase')).show(form('erase', t('admin.next'), [field(t('admin.id'), node, t('admin.erase.id'))],
    async () => confirmErase((await rehearse('/admin/erase', { node: node.value.trim() })).node)));
}

let lastShown = '';

/** Remembers the node whose details are open, because a revocation takes it off the list. @param {string} id */
export function noteShown(id) {
  lastShown = id;
}

export const captureActions = () => (mayAll() ? actions(button(t('admin.lock.recover'), showRecover, { id: 'nodes-recover' }), backupButton(),
  button(t('admin.erase'), () => showErase(lastShown), { id: 'nodes-erase', kind: 'danger' })) : null);
