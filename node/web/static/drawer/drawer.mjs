// @ts-check
// The dialog that browses a conversation's saved files (its "drawer" in the API) by folder. The
// dialog is opened from talk/ and shares that directory's styles.
import { newKey } from '../lib/api.mjs';
import { h, reconcile, replace, svg } from '../lib/dom.mjs';
import { addWords, bytes, shortTime, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { listen, on, state } from '../model.mjs';
import { dialog, errorText, percent, percentText, styles } from '../ui/parts.mjs';
import { list, put } from './calls.mjs';
import { entryForm, folderForm, newFolderForm, ruleForm } from './forms.mjs';

export { saveForm } from './forms.mjs';

/** @typedef {import('./calls.mjs').Entry} Entry */
/** @typedef {{key: string, picture: string, words: string, hint?: string, press: () => void}} Row */

const DEBOUNCE_MS = 200;

/** Loads this module's translations and style sheet. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('drawer-styles', new URL('./drawer.css', import.meta.url).pathname),
]);

const parent = (/** @type {string} */ path) => path.slice(0, Math.max(0, path.lastIndexOf('/')));
const pathOf = (/** @type {Entry} */ e) => (e.folder ? `${e.folder}/${e.name}` : e.name);
const folderIcon = () => svg('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M3 5h7l2 3h9v11H3z' }));

/** @param {Entry} e */
const entryDetails = (e) => [e.file && bytes(e.file.size), e.file?.complete === false && t('drawer.coming', { percent: percentText(percent(e.file.have, e.file.total)) }),
  text.label(e.by_name, 40), shortTime(e.saved)].filter(Boolean).join(' · ');

/** @param {Row} r */
const row = (r) => h('li', h('button', { type: 'button', class: 'menu-item', onclick: r.press }, r.picture === 'folder' ? folderIcon() : icon(r.picture),
  h('span', { class: 'row-main' }, h('bdi', { class: 'strong' }, text.label(r.words, 200)), r.hint ? h('span', { class: 'quiet' }, r.hint) : null)));

/** @param {string} to */
export function open(to) {
  /** @type {import('./calls.mjs').Drawer} */
  let drawer = { in: to, folders: [], entries: [], keep_days: 0, policy_days: 0, may_change: false };
  let currentFolder = '';
  let latestRequest = 0;
  let timer = 0;
  const scheduleLoad = () => { timer ||= setTimeout(load, DEBOUNCE_MS); };
  const stops = [
    listen((/** @type {string} */ type, /** @type {any} */ data) => { if (type === 'reset' || type === 'policy' || ((type === 'drawer' || type === 'room') && data.in === to)) scheduleLoad(); }),
    // While the page polls, it receives no events, so reload whenever the conversations change.
    on('conversations', () => { if (state.connection === 'polling') scheduleLoad(); }),
  ];
  const { body } = dialog(t('talk.drawer'), { cls: 'sheet tall drawer', onclose: () => { stops.forEach((stop) => stop()); clearTimeout(timer); } });
  const search = h('input', { type: 'search', id: 'drawer-search', class: 'search-input', placeholder: t('drawer.search'), 'aria-label': t('drawer.search'), autocomplete: 'off', maxlength: 100, oninput: paint });
  const pathLine = h('p', { class: 'drawer-path quiet', dir: 'auto' });
  const rows = h('ul', { class: 'menu', id: 'drawer-rows' });
  const status = h('p', { class: 'quiet', role: 'status' });
  const error = h('p', { class: 'error', role: 'alert' });
  const fileInput = h('input', { type: 'file', id: 'drawer-files', multiple: true, hidden: true, onchange: uploadPicked });
  const actionButton = (/** @type {string} */ id, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'button', id: `drawer-${id}`, onclick }, words);
  const rule = actionButton('rule', t('drawer.rule'), () => ruleForm(drawer));
  const folder = actionButton('this', t('drawer.this_folder'), () => folderForm(drawer, currentFolder));
  const buttons = h('div', { class: 'actions', hidden: true }, actionButton('add', t('drawer.add'), () => fileInput.click()), actionButton('new', t('drawer.new_folder'), () => newFolderForm(drawer, currentFolder)), rule, folder);

  async function load() {
    latestRequest++;
    const request = latestRequest;
    timer = 0;
    try {
      const loaded = await list(to);
      if (request !== latestRequest) return;
      drawer = loaded;
      paint();
    } catch (e) {
      replace(error, errorText(e));
    }
  }

  async function uploadPicked() {
    const files = [...fileInput.files];
    const into = currentFolder;
    fileInput.value = '';
    replace(error);
    try {
      for (const file of files) {
        replace(status, t('drawer.adding', { name: text.label(file.name, 80) }));
        await put(to, into, file, newKey());
      }
    } catch (e) {
      replace(error, errorText(e));
    }
    await load();
  }

  /** @returns {Row[]} */
  function visibleRows() {
    const words = text.fold(search.value).split(/\s+/).filter(Boolean);
    const entry = (/** @type {Entry} */ e) => ({
      key: e.id, picture: e.file ? 'files' : 'chats', words: words.length ? pathOf(e) : e.name, hint: entryDetails(e), press: () => entryForm(drawer, drawer.entries.find((x) => x.id === e.id) ?? e),
    });
    if (words.length) return drawer.entries.filter((e) => words.every((w) => text.fold(pathOf(e)).includes(w))).map(entry);
    const navigateTo = (/** @type {string} */ path) => () => { currentFolder = path; paint(); rows.querySelector('button')?.focus(); };
    return [
      ...(currentFolder ? [{ key: `^${currentFolder}`, picture: 'back', words: t('drawer.up'), press: navigateTo(parent(currentFolder)) }] : []),
      ...drawer.folders.filter((f) => parent(f) === currentFolder).map((f) => ({ key: `/${f}`, picture: 'folder', words: f.slice(f.lastIndexOf('/') + 1), press: navigateTo(f) })),
      ...drawer.entries.filter((e) => e.folder === currentFolder).map(entry),
    ];
  }

  function paint() {
    while (currentFolder && !drawer.folders.includes(currentFolder)) currentFolder = parent(currentFolder);
    const all = visibleRows();
    const days = Math.min(drawer.keep_days || drawer.policy_days, drawer.policy_days || drawer.keep_days);
    reconcile(rows, all, (/** @type {Row} */ r) => r.key, (/** @type {Row} */ r) => r.words + r.hint, row);
    replace(pathLine, all.length ? (search.value ? '' : text.label(currentFolder, 500)) : t(search.value ? 'drawer.none' : 'drawer.empty'));
    replace(status, days ? t('drawer.keeps', { n: days }) : null);
    buttons.hidden = !drawer.may_change;
    rule.hidden = currentFolder !== '';
    folder.hidden = currentFolder === '';
  }

  replace(body, h('div', { class: 'search' }, icon('search'), search), pathLine, rows, h('div', { class: 'sheet-foot' }, error, status, buttons, fileInput));
  load();
}
