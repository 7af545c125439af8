// @ts-check
// What a conversation has saved, folder by folder. It is opened from talk/, whose looks it shares.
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

const BURST_MS = 200;

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('drawer-styles', new URL('./drawer.css', import.meta.url).pathname),
]);

const parent = (/** @type {string} */ path) => path.slice(0, Math.max(0, path.lastIndexOf('/')));
const pathOf = (/** @type {Entry} */ e) => (e.folder ? `${e.folder}/${e.name}` : e.name);
const folderIcon = () => svg('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M3 5h7l2 3h9v11H3z' }));

/** @param {Entry} e */
const about = (e) => [e.file && bytes(e.file.size), e.file?.complete === false && t('drawer.coming', { percent: percentText(percent(e.file.have, e.file.total)) }),
  text.label(e.by_name, 40), shortTime(e.saved)].filter(Boolean).join(' · ');

/** @param {Row} r */
const row = (r) => h('li', h('button', { type: 'button', class: 'menu-item', onclick: r.press }, r.picture === 'folder' ? folderIcon() : icon(r.picture),
  h('span', { class: 'row-main' }, h('bdi', { class: 'strong' }, text.label(r.words, 200)), r.hint ? h('span', { class: 'quiet' }, r.hint) : null)));

/** @param {string} to */
export function open(to) {
  /** @type {import('./calls.mjs').Drawer} */
  let d = { in: to, folders: [], entries: [], keep_days: 0, policy_days: 0, may_change: false };
  let [at, asked, timer] = ['', 0, 0];
  const soon = () => { timer ||= setTimeout(load, BURST_MS); };
  const stops = [
    listen((/** @type {string} */ type, /** @type {any} */ data) => { if (type === 'reset' || type === 'policy' || ((type === 'drawer' || type === 'room') && data.in === to)) soon(); }),
    on('conversations', () => { if (state.connection === 'polling') soon(); }), // no events come then
  ];
  const { body } = dialog(t('talk.drawer'), { cls: 'sheet tall drawer', onclose: () => { stops.forEach((stop) => stop()); clearTimeout(timer); } });
  const search = h('input', { type: 'search', id: 'drawer-search', class: 'search-input', placeholder: t('drawer.search'), 'aria-label': t('drawer.search'), autocomplete: 'off', maxlength: 100, oninput: paint });
  const [where, rows] = [h('p', { class: 'drawer-path quiet', dir: 'auto' }), h('ul', { class: 'menu', id: 'drawer-rows' })];
  const [said, error] = [h('p', { class: 'quiet', role: 'status' }), h('p', { class: 'error', role: 'alert' })];
  const pick = h('input', { type: 'file', id: 'drawer-files', multiple: true, hidden: true, onchange: add });
  const key = (/** @type {string} */ id, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'button', id: `drawer-${id}`, onclick }, words);
  const [rule, folder] = [key('rule', t('drawer.rule'), () => ruleForm(d)), key('this', t('drawer.this_folder'), () => folderForm(d, at))];
  const keys = h('div', { class: 'actions', hidden: true }, key('add', t('drawer.add'), () => pick.click()), key('new', t('drawer.new_folder'), () => newFolderForm(d, at)), rule, folder);

  async function load() {
    const mine = ++asked;
    timer = 0;
    try {
      const now = await list(to);
      if (mine !== asked) return;
      d = now;
      paint();
    } catch (e) {
      replace(error, errorText(e));
    }
  }

  async function add() {
    const [files, into] = [[...pick.files], at];
    pick.value = '';
    replace(error);
    try {
      for (const file of files) {
        replace(said, t('drawer.adding', { name: text.label(file.name, 80) }));
        await put(to, into, file, newKey());
      }
    } catch (e) {
      replace(error, errorText(e));
    }
    await load();
  }

  /** @returns {Row[]} */
  function shown() {
    const words = text.fold(search.value).split(/\s+/).filter(Boolean);
    const entry = (/** @type {Entry} */ e) => ({
      key: e.id, picture: e.file ? 'files' : 'chats', words: words.length ? pathOf(e) : e.name, hint: about(e), press: () => entryForm(d, d.entries.find((x) => x.id === e.id) ?? e),
    });
    if (words.length) return d.entries.filter((e) => words.every((w) => text.fold(pathOf(e)).includes(w))).map(entry);
    const go = (/** @type {string} */ path) => () => { at = path; paint(); rows.querySelector('button')?.focus(); };
    return [
      ...(at ? [{ key: `^${at}`, picture: 'back', words: t('drawer.up'), press: go(parent(at)) }] : []),
      ...d.folders.filter((f) => parent(f) === at).map((f) => ({ key: `/${f}`, picture: 'folder', words: f.slice(f.lastIndexOf('/') + 1), press: go(f) })),
      ...d.entries.filter((e) => e.folder === at).map(entry),
    ];
  }

  function paint() {
    while (at && !d.folders.includes(at)) at = parent(at);
    const [all, days] = [shown(), Math.min(d.keep_days || d.policy_days, d.policy_days || d.keep_days)];
    reconcile(rows, all, (/** @type {Row} */ r) => r.key, (/** @type {Row} */ r) => r.words + r.hint, row);
    replace(where, all.length ? (search.value ? '' : text.label(at, 500)) : t(search.value ? 'drawer.none' : 'drawer.empty'));
    replace(said, days ? t('drawer.keeps', { n: days }) : null);
    [keys.hidden, rule.hidden, folder.hidden] = [!d.may_change, at !== '', at === ''];
  }

  replace(body, h('div', { class: 'search' }, icon('search'), search), where, rows, h('div', { class: 'sheet-foot' }, error, said, keys, pick));
  load();
}
