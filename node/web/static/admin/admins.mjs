// @ts-check
// The Admins screen: lists, adds and removes admins, and prints the root key's recovery sheet.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, mayAll, rehearse, session } from './calls.mjs';
import { printKey } from './paper.mjs';
import { act, actions, button, card, check, chip, confirm, done, field, form, handbookLink, live, named, notice, quiet, screen, sheet, word } from './parts.mjs';
import { archiveWarnings } from './successor.mjs';

/** @typedef {{ id: string, role: string, name: string, here: boolean, removed: boolean }} Admin */

const phraseField = () => h('textarea', { id: 'sheet-words', rows: 4, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' });

export const showAddAdmin = () => sheet(t('admin.admins.add')).show(h('p', t('admin.admins.add.about')), handbookLink('admins#add-an-admin'));

/**
 * Asks for the root key's recovery phrase and removes an admin. A dry run first lists what the
 * admin has issued that would stay valid, so that entries can be deselected.
 * @param {Admin} a
 */
async function confirmRemoveAdmin(a) {
  /** @type {{ kept: { kind: string, id: string, name?: string }[] }} */
  const { kept } = await rehearse('/network/admins/remove', { who: a.id });
  const words = phraseField();
  const node = check('keep-node', t('admin.admins.keep_node'));
  const keptBoxes = kept.map((d, i) => ({ id: d.id, ...check(`kept-${i}`, [word(`admin.kind.${d.kind}`, d.kind), ': ', named(d.name || d.id)], true) }));
  confirm(t('admin.admins.remove'), [h('p', t('admin.admins.remove.about', { name: label(a.name) })), field(t('admin.root.words'), words), node.el,
    await archiveWarnings(keptBoxes.map((s) => s.id)),
    keptBoxes.length ? h('fieldset', { class: 'choice' }, h('legend', t('admin.admins.kept')), keptBoxes.map((s) => s.el)) : null],
  () => act('/network/admins/remove', { who: a.id, words: words.value, keep_node: node.input.checked, without: keptBoxes.filter((s) => !s.input.checked).map((s) => s.id) }).then(() => t('admin.sent')), true);
}

/**
 * Shows the root key's recovery phrase for printing. The node erases the root key once the admin
 * has typed the phrase back.
 */
async function showRecoverySheet() {
  /** @type {{ words: string }} */
  const { words } = await act('/network/sheet');
  const s = sheet(t('admin.root'));
  const list = () => h('ol', { class: 'words secret' }, words.split(/\s+/).map((w) => h('li', w)));
  s.show(notice(t('admin.root.keep')), list(),
    actions(printKey(s, [h('article', h('h2', `${t('admin.root')}: ${label(session.network)}`), h('p', t('admin.root.keep')), list())]), button(t('admin.next'), () => s.show(phraseForm()), { id: 'root-next' })));
}

function phraseForm() {
  const typed = phraseField();
  return form('root', t('admin.root.erase'), [h('p', t('admin.root.back')), field(t('admin.root.words'), typed)],
    () => act('/network/sheet/confirm', { words: typed.value }).then(() => done(t('admin.done'))));
}

/** Asks for the phrase that setup has shown, and offers to show it again. */
export function confirmPhrase() {
  const s = sheet(t('admin.root'));
  s.show(phraseForm(), form('root-show', t('admin.root.show'), [], () => showRecoverySheet().then(s.close), 'quiet'));
}

/** @param {{ admins: Admin[], root_here: boolean }} all */
function renderAdmins({ admins, root_here: rootHere }) {
  return [
    rootHere ? card(t('admin.root'), notice(t('admin.root.here')), form('root-make', t('admin.root.make'), [], showRecoverySheet)) : null,
    admins.filter((a) => !a.removed).length < 2 ? quiet(t('admin.admins.alone')) : null,
    h('ul', { class: 'lines card', id: 'admins' }, admins.map((a) => h('li',
      h('span', h('span', { class: 'strong' }, named(a.name)), ' ', h('code', a.id),
        h('span', { class: 'row-bottom wrap' }, chip(word(`admin.role.${a.role}`, a.role)), a.here ? chip(t('admin.here'), 'good') : null, a.removed ? chip(t('admin.admins.removed'), 'bad') : null)),
      mayAll() && !a.here && !a.removed ? form(`remove-${a.id}`, t('admin.admins.remove'), [], () => confirmRemoveAdmin(a), 'danger') : null))),
    quiet(t('admin.admins.about'))];
}

export const adminsScreen = () => screen(t('admin.nav.admins'), actions(button(t('admin.admins.add'), showAddAdmin, { id: 'admin-add', kind: 'primary', sign: 'plus' })), live(() => get('/network/admins'), renderAdmins).el);
