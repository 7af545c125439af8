// @ts-check
// The small dialogs of a drawer: one entry, a folder, the rule, and saving a message.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { pressed } from '../talk/calls.mjs';
import { announce, dialog } from '../ui/parts.mjs';
import { address, change, list } from './calls.mjs';

/** @typedef {import('./calls.mjs').Drawer} Drawer */

/** @type {(id: string, value: string | number, more?: object) => HTMLInputElement} */
const input = (id, value, more = {}) => h('input', { type: 'text', id: `drawer-${id}`, value, autocomplete: 'off', maxlength: 255, ...more });

/** @type {(words: string, field: HTMLElement) => HTMLElement} */
const labelled = (words, field) => h('label', h('span', words), field);

/** A field for a path that offers the folders there are. @type {(value: string, folders: string[]) => [HTMLInputElement, HTMLElement[]]} */
function folderField(value, folders) {
  const field = input('folder', value, { list: 'drawer-folders' });
  return [field, [labelled(t('drawer.folder'), field), h('datalist', { id: 'drawer-folders' }, folders.map((f) => h('option', { value: f })))]];
}

/**
 * A dialog that closes when the node has done what was asked. Removing takes a second press.
 * @param {string} title
 * @param {unknown[]} fields
 * @param {{save?: () => Promise<unknown>, remove?: () => Promise<unknown>}} can
 */
function form(title, fields, { save, remove }) {
  const { body, close } = dialog(title, { cls: 'sheet' });
  const error = h('p', { class: 'error', role: 'alert' });
  const doing = (/** @type {() => Promise<unknown>} */ work) => pressed(error, async () => { await work(); close(); });
  const first = remove && h('button', { type: 'button', class: 'button', id: 'drawer-remove', onclick: () => {
    const sure = h('button', { type: 'button', class: 'button danger', id: 'drawer-remove-sure', onclick: doing(remove) }, t('drawer.remove.sure'));
    first.replaceWith(sure);
    sure.focus();
  } }, t('drawer.remove'));
  replace(body, h('form', { class: 'drawer-form', onsubmit: (/** @type {Event} */ e) => e.preventDefault() }, fields, error,
    h('div', { class: 'actions' }, first, save && h('button', { type: 'submit', class: 'button primary', id: 'drawer-ok', onclick: doing(save) }, t('drawer.ok')))));
}

/** @type {(d: Drawer, e: import('./calls.mjs').Entry) => void} */
export function entryForm(d, e) {
  const [name, [folder, place]] = [input('name', e.name), folderField(e.folder, d.folders)];
  form(text.label(e.name, 120), [
    e.text ? h('p', { class: 'drawer-text', dir: 'auto', tabindex: '0' }, text.plain(e.text)) : null,
    !e.file || e.file.complete ? h('a', { class: 'button', id: 'drawer-get', href: address(e), download: text.fileName(e.name) }, t('drawer.get')) : null,
    d.may_change ? [labelled(t('drawer.name'), name), place] : null,
  ], d.may_change ? {
    save: async () => (name.value === e.name && folder.value === e.folder) || change('move', { in: d.in, id: e.id, folder: folder.value, name: name.value }),
    remove: () => change('remove', { in: d.in, id: e.id }),
  } : {});
}

/** @type {(d: Drawer, within: string) => void} */
export function newFolderForm(d, within) {
  const name = input('name', '', { autofocus: true });
  form(t('drawer.new_folder'), [labelled(t('drawer.name'), name)], { save: () => change('folder', { in: d.in, folder: `${within}/${name.value}` }) });
}

/** @type {(d: Drawer, was: string) => void} */
export function folderForm(d, was) {
  const [folder, place] = folderField(was, []);
  const empty = !d.entries.some((e) => `${e.folder}/`.startsWith(`${was}/`));
  form(t('drawer.this_folder'), place, {
    save: async () => folder.value === was || change('folder', { in: d.in, was, folder: folder.value }),
    remove: empty ? () => change('folder', { in: d.in, was }) : undefined,
  });
}

/** @param {Drawer} d */
export function ruleForm(d) {
  const days = input('days', d.keep_days, { type: 'number', min: 0, max: 3650 });
  form(t('drawer.rule'), [labelled(t('drawer.rule.days'), days)], { save: () => change('keep', { in: d.in, days: Number(days.value) }) });
}

/** @param {{id: string, in: string}} m */
export async function saveForm(m) {
  const d = await list(m.in).catch(() => null); // saving then says what is wrong
  const [folder, place] = folderField('', d?.folders ?? []);
  if (d && !d.may_change) form(t('talk.drawer'), [h('p', t('drawer.fixed'))], {});
  else form(t('talk.drawer'), place, { save: async () => announce(t('drawer.saved', { name: text.label((await change('save', { message: m.id, folder: folder.value })).name, 80) })) });
}
