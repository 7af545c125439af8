// @ts-check
// The admins of the network, and the sheet that adds and removes them.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, mayAll, rehearse, session } from './calls.mjs';
import { printKey } from './paper.mjs';
import { act, actions, button, card, check, chip, choice, confirm, done, field, form, live, named, notice, quiet, screen, sheet, word } from './parts.mjs';

/** @typedef {{ id: string, role: string, name: string, here: boolean, removed: boolean }} Admin */

const ROLES = ['full', 'invite', 'policy', 'read'];
const wordsField = () => h('textarea', { id: 'sheet-words', rows: 4, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' });

/** An admin's key is made where it is to lie, so that it never travels. */
function add() {
  const role = choice('admin-role', t('admin.role'), ROLES.map((r) => [r, t(`admin.role.${r}`)]));
  const command = h('pre', { class: 'sample', id: 'admin-command' });
  const tell = () => { command.textContent = ['outrider admin add', '--role', role.value()].join(' '); };
  role.el.addEventListener('change', tell);
  tell();
  sheet(t('admin.admins.add')).show(role.el, h('p', t('admin.admins.add.about')), command);
}

/** @param {Admin} a */
async function remove(a) {
  /** @type {{ kept: { kind: string, id: string, name?: string }[] }} */
  const { kept } = await rehearse('/network/admins/remove', { who: a.id });
  const words = wordsField();
  const node = check('keep-node', t('admin.admins.keep_node'));
  const stays = kept.map((d, i) => ({ id: d.id, ...check(`kept-${i}`, [word(`admin.kind.${d.kind}`, d.kind), ': ', named(d.name || d.id)], true) }));
  confirm(t('admin.admins.remove'), [h('p', t('admin.admins.remove.about', { name: label(a.name) })), field(t('admin.root.words'), words), node.el,
    stays.length ? h('fieldset', { class: 'choice' }, h('legend', t('admin.admins.kept')), stays.map((s) => s.el)) : null],
  () => act('/network/admins/remove', { who: a.id, words: words.value, keep_node: node.input.checked, without: stays.filter((s) => !s.input.checked).map((s) => s.id) }).then(() => t('admin.sent')), true);
}

/** The root key goes to paper. It leaves this node once the words are typed back. */
async function makeSheet() {
  /** @type {{ words: string }} */
  const { words } = await act('/network/sheet');
  const s = sheet(t('admin.root'));
  const list = () => h('ol', { class: 'words secret' }, words.split(/\s+/).map((w) => h('li', w)));
  const typed = wordsField();
  const askBack = () => s.show(form('root', t('admin.root.erase'), [h('p', t('admin.root.back')), field(t('admin.root.words'), typed)],
    () => act('/network/sheet/confirm', { words: typed.value }).then(() => done(t('admin.done')))));
  s.show(notice(t('admin.root.keep')), list(),
    actions(printKey(s, [h('article', h('h2', `${t('admin.root')}: ${label(session.network)}`), h('p', t('admin.root.keep')), list())]), button(t('admin.next'), askBack, { id: 'root-next' })));
}

/** @param {{ admins: Admin[], root_here: boolean }} all */
function paint({ admins, root_here: rootHere }) {
  return [
    rootHere ? card(t('admin.root'), notice(t('admin.root.here')), form('root-make', t('admin.root.make'), [], makeSheet)) : null,
    admins.filter((a) => !a.removed).length < 2 ? notice(t('admin.admins.alone')) : null,
    h('ul', { class: 'lines card', id: 'admins' }, admins.map((a) => h('li',
      h('span', h('span', { class: 'strong' }, named(a.name)), ' ', h('code', a.id),
        h('span', { class: 'row-bottom wrap' }, chip(word(`admin.role.${a.role}`, a.role)), a.here ? chip(t('admin.here'), 'good') : null, a.removed ? chip(t('admin.admins.removed'), 'bad') : null)),
      mayAll() && !a.here && !a.removed ? form(`remove-${a.id}`, t('admin.admins.remove'), [], () => remove(a), 'danger') : null))),
    quiet(t('admin.admins.about'))];
}

export const adminsScreen = () => screen(t('admin.nav.admins'), actions(button(t('admin.admins.add'), add, { id: 'admin-add', kind: 'primary', sign: 'plus' })), live(() => get('/network/admins'), paint).el);
