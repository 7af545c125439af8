// @ts-check
// The small dialogs for a conversation's saved files: edit an entry or a folder, set the retention
// period, and save a message.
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

/**
 * Builds a path input that suggests the existing folders. Returns the input and the elements to
 * insert.
 * @type {(value: string, folders: string[]) => [HTMLInputElement, HTMLElement[]]}
 */
function folderField(value, folders) {
  const field = input('folder', value, { list: 'drawer-folders' });
  return [field, [labelled(t('drawer.folder'), field), h('datalist', { id: 'drawer-folders' }, folders.map((f) => h('option', { value: f })))]];
}

/**
 * Opens a dialog that closes once the node has carried out the request. Removing needs a second
 * press to confirm.
 * @param {string} title
 * @param {unknown[]} fields
 * @param {{save?: () => Promise<unknown>, remove?: () => Promise<unknown>}} handlers
 */
function form(title, fields, { save, remove }) {
  const { body, close } = dialog(title, { cls: 'sheet' });
  const error = h('p', { class: 'error', role: 'alert' });
  const closeAfter = (/** @type {() => Promise<unknown>} */ work) => pressed(error, async () => { await work(); close(); });
  const removeButton = remove && h('button', { type: 'button', class: 'button', id: 'drawer-remove', onclick: () => {
    const confirmButton = h('button', { type: 'button', class: 'button danger', id: 'drawer-remove-sure', onclick: closeAfter(remove) }, t('drawer.remove.sure'));
    removeButton.replaceWith(confirmButton);
    confirmButton.focus();
  } }, t('drawer.remove'));
  replace(body, h('form', { class: 'drawer-form', onsubmit: (/** @type {Event} */ e) => e.preventDefault() }, fields, error,
    h('div', { class: 'actions' }, removeButton, save && h('button', { type: 'submit', class: 'button primary', id: 'drawer-ok', onclick: closeAfter(save) }, t('drawer.ok')))));
}

/** @type {(d: Drawer, e: import('./calls.mjs').Entry) => void} */
export function entryForm(drawer, e) {
  const name = input('name', e.name);
  const [folder, folderElements] = folderField(e.folder, drawer.folders);
  form(text.label(e.name, 120), [
    e.text ? h('p', { class: 'drawer-text', dir: 'auto', tabindex: '0' }, text.plain(e.text)) : null,
    !e.file || e.file.complete ? h('a', { class: 'button', id: 'drawer-get', href: address(e), download: text.fileName(e.name) }, t('drawer.get')) : null,
    drawer.may_change ? [labelled(t('drawer.name'), name), folderElements] : null,
  ], drawer.may_change ? {
    save: async () => (name.value === e.name && folder.value === e.folder) || change('move', { in: drawer.in, id: e.id, folder: folder.value, name: name.value }),
    remove: () => change('remove', { in: drawer.in, id: e.id }),
  } : {});
}

/** @type {(d: Drawer, within: string) => void} */
export function newFolderForm(drawer, parentPath) {
  const name = input('name', '', { autofocus: true });
  form(t('drawer.new_folder'), [labelled(t('drawer.name'), name)], { save: () => change('folder', { in: drawer.in, folder: `${parentPath}/${name.value}` }) });
}

/** @type {(d: Drawer, was: string) => void} */
export function folderForm(drawer, oldPath) {
  const [folder, folderElements] = folderField(oldPath, []);
  const empty = !drawer.entries.some((e) => `${e.folder}/`.startsWith(`${oldPath}/`));
  form(t('drawer.this_folder'), folderElements, {
    save: async () => folder.value === oldPath || change('folder', { in: drawer.in, was: oldPath, folder: folder.value }),
    remove: empty ? () => change('folder', { in: drawer.in, was: oldPath }) : undefined,
  });
}

/** @param {Drawer} drawer */
export function ruleForm(drawer) {
  const days = input('days', drawer.keep_days, { type: 'number', min: 0, max: 3650 });
  form(t('drawer.rule'), [labelled(t('drawer.rule.days'), days)], { save: () => change('keep', { in: drawer.in, days: Number(days.value) }) });
}

/** @param {{id: string, in: string}} m */
export async function saveForm(m) {
  const drawer = await list(m.in).catch(() => null); // on failure, saving reports the error
  const [folder, folderElements] = folderField('', drawer?.folders ?? []);
  if (drawer && !drawer.may_change) form(t('talk.drawer'), [h('p', t('drawer.fixed'))], {});
  else form(t('talk.drawer'), folderElements, { save: async () => announce(t('drawer.saved', { name: text.label((await change('save', { message: m.id, folder: folder.value })).name, 80) })) });
}
