// @ts-check
// Folders sent as messages: the composer's folder picker, the folder's bubble, and its list of
// contents.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { isFolder, saving, shownName } from '../lib/folder.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { bytes, dialog, errorText } from '../ui/parts.mjs';
import { MAX_ENTRIES, pack } from './pack.mjs';

/** @typedef {{path: string, kind: string, size?: number, time: string, target?: string}} Entry */

/**
 * Adds the folder button to a composer, if the browser can pick folders.
 * @param {import('../ui/composer.mjs').Composer} composer
 */
export function chooser(composer) {
  const input = h('input', { type: 'file', webkitdirectory: true, class: 'vh', tabindex: '-1', 'aria-hidden': 'true', id: 'compose-folders' });
  if (!('webkitdirectory' in input)) return;
  input.addEventListener('change', () => {
    const files = [...input.files];
    input.value = '';
    if (!files.length) composer.say(t('folder.empty'));
    else if (!files[0].webkitRelativePath) composer.attach(files); // a browser that offers only files
    else {
      const packed = pack(files);
      if (packed) composer.attach([packed]);
      else composer.say(t('folder.too_large', { n: MAX_ENTRIES }));
    }
  });
  composer.el.append(input);
  composer.tools.querySelector('#compose-attach')?.after(h('button', { type: 'button', class: 'button', id: 'compose-folder', 'data-needs': 'files', onclick: () => input.click() }, icon('folder'), h('span', t('folder.folder'))));
}

/**
 * Returns the content of a folder's bubble, or null if the message's file is not a folder.
 * @param {any} m
 * @param {() => Node} card builds the ordinary file card, which shows the transfer's progress
 */
export function folder(m, card) {
  if (!isFolder(m.file)) return null;
  const name = shownName(m.file);
  const el = /** @type {HTMLElement} */ (card());
  el.classList.add('folder');
  replace(el.querySelector('.file-head'), icon('folder', 'file-icon'), h('div', h('bdi', { class: 'file-name' }, name), h('span', { class: 'file-size' }, `${t('folder.folder')} · ${bytes(Number(m.file.size))}`)));
  const actions = el.querySelector('.file-actions');
  if (actions) {
    replace(actions, h('button', { type: 'button', class: 'button', 'data-focus': 'contents', onclick: () => showContents(m, name) }, t('folder.contents')),
      h('a', { class: 'button', ...saving(m), 'data-focus': 'download', 'aria-label': `${t('folder.save')}: ${name}` }, icon('download'), h('span', t('folder.save'))));
  }
  return el;
}

/**
 * @param {any} m
 * @param {string} name
 */
async function showContents(m, name) {
  const { body } = dialog(name, { cls: 'folder-contents' });
  replace(body, h('p', { class: 'quiet', role: 'status' }, t('chats.loading')));
  try {
    const list = await api.call('GET', `/files/${encodeURIComponent(m.id)}?as=list`);
    const notes = [
      ...(list.renamed ?? []).map((/** @type {any} */ r) => t('folder.renamed', { name: text.label(r.path), as: text.label(r.as) })),
      ...(list.left_out ?? []).map((/** @type {any} */ o) => t('folder.left_out', { name: text.label(o.path) })),
    ];
    replace(body, h('p', t('folder.files', { n: list.files }), ' · ', bytes(list.bytes)),
      h('ul', { class: 'folder-list', tabindex: '0', 'aria-label': t('folder.contents') }, notes.map((words) => h('li', icon('warn'), h('bdi', words))), list.entries.map(row)),
      list.more ? h('p', { class: 'quiet' }, t('folder.more')) : null);
  } catch (e) {
    replace(body, h('p', { class: 'error', role: 'alert' }, icon('warn'), h('span', errorText(e))));
  }
}

function row(/** @type {Entry} */ e) {
  const words = text.label(e.path) + (e.kind === 'folder' ? '/' : '') + (e.target ? ` → ${text.label(e.target)}` : '');
  return h('li', { title: fullTime(e.time) }, icon(e.kind === 'folder' ? 'folder' : 'files'), h('bdi', words), e.kind === 'file' ? h('span', { class: 'file-size' }, bytes(e.size ?? 0)) : null);
}
