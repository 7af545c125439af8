// @ts-check
// Opening a config link: who signed it, what it changes, and Apply. It needs no login.
import { LINK_NAMES } from '../admin/policylayout.mjs';
import { h } from '../lib/dom.mjs';
import { addWords, fullTime, has as translated, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { label } from '../lib/text.mjs';
import { call } from './calls.mjs';
import { away, explain, field, form, mend } from './forms.mjs';
import { has, say } from './words.mjs';

/** @typedef {(title: string, ...parts: unknown[]) => void} Show */
/** @typedef {{ link: string, password?: string, file?: boolean }} Given */
/** @typedef {{ field: string, from?: string, to?: string, group?: string }} Change */
/** @typedef {{ kind: string, name: string, network: string, signer: string, signer_key: string, expires?: string, changes: Change[], known: boolean, local: boolean }} Opened */

const MAX_FILE = 110000; // bytes of the longest link
const MAX_VALUE = 100000; // characters: nothing that a link changes is cut off

await addWords(async (/** @type {string} */ code) => (await import(`../admin/lang/${code}.mjs`)).default); // the names of policy options

const adminWord = (/** @type {string} */ key, /** @type {string} */ fallback) => (translated(key) ? t(key) : label(fallback, MAX_VALUE));
const reason = (/** @type {{ code: string }} */ e) => (has(`config.error.${e.code}`) ? say(`config.error.${e.code}`) : explain(e));
const more = (/** @type {unknown[]} */ ...buttons) => h('div', { class: 'door-more' }, buttons, away('door-login', say('back'), '/'));

/** @type {(id: string, text: string, onclick: () => unknown) => HTMLElement} */
const button = (id, text, onclick) => h('button', { type: 'button', class: 'button', id, onclick }, h('span', text));

const groupName = (/** @type {string} */ name) => adminWord(LINK_NAMES.get(name) ?? '', name);

/** @type {(kind: string, c: Change) => HTMLElement} */
function changeRow(kind, { field: name, from, to, group }) {
  const value = (/** @type {string} */ text) => h('bdi', adminWord(`admin.value.${text}`, text));
  const unset = kind === 'policy' ? from && '–' : say('config.reset');
  return h('li', h('span', { class: 'quiet' }, has(`config.field.${name}`) ? say(`config.field.${name}`) : adminWord(`admin.switch.${name}`, name), group && [' (', h('bdi', groupName(group)), ')']), ' ',
    h('span', from ? [value(from), ' → '] : null, h('strong', to ? value(to) : unset)));
}

/** @param {Opened} link */
const summary = (link) => h('section', { class: 'card config-summary' },
  h('h2', t(`admin.links.kind.${link.kind}`), ': ', h('bdi', link.kind === 'policy' ? groupName(link.name) : label(link.name, 80))),
  h('ul', { id: 'config-changes' }, link.changes.map((c) => changeRow(link.kind, c))),
  h('dl', { class: 'facts' },
    h('div', h('dt', say('config.signer')), h('dd', { id: 'config-signer' }, say('config.admin', { name: label(link.signer || '?'), network: label(link.network) }), h('br'), h('code', link.signer_key))),
    link.expires ? h('div', h('dt', adminWord('admin.link.until', '')), h('dd', fullTime(link.expires))) : null));

/** @type {(show: Show, given: Given, link: Opened) => void} */
function showPreview(show, given, link) {
  const finish = (/** @type {string} */ words) => {
    const done = h('p', { class: 'notice', id: 'config-done', role: 'status', tabindex: '-1' }, icon('shield'), h('span', words));
    show(say('config.title'), done, summary(link), more());
    done.focus();
  };
  if (link.known) {
    finish(say('config.known'));
    return;
  }
  const restarts = ['settings', 'core'].includes(link.kind) ? h('p', { class: 'quiet' }, say('config.restarts')) : null;
  show(say('config.title'), summary(link), form('config-apply', say('config.apply'), [restarts], async () => {
    await call('POST', '/config-links/apply', given).catch((e) => { throw mend(reason(e)); });
    finish(say(link.local ? 'config.applied_here' : 'config.applied'));
  }, '…'), more());
}

/** @type {(show: Show, given: Given) => void} */
function askPassword(show, given) {
  const input = h('input', { id: 'config-password', type: 'password', autocomplete: 'off', maxlength: 1000 });
  show(say('config.title'), form('config-unlock', say('code.next'), [field('config-password', adminWord('admin.link.password', ''), input, null)], async () => {
    const unlocked = { ...given, password: input.value };
    showPreview(show, unlocked, await call('POST', '/config-links/read', unlocked).catch((e) => { throw e.code === 'bad_password' ? mend(say('config.error.link_password')) : mend(reason(e)); }));
  }, '…'), more());
}

/** @type {(show: Show, e: { code: string }) => void} */
const showRefusal = (show, e) => show(say('config.title'),
  h('p', { class: 'notice', id: 'config-refused', role: 'alert' }, icon('warn'), h('span', reason(e), ' ', say('config.unchanged'))),
  more(button('config-another', say('config.another'), () => askLink(show))));

/** Has the node verify a link, and shows the result. @type {(show: Show, given: Given) => Promise<void>} */
export const openLink = (show, given) => call('POST', '/config-links/read', given).then(
  (link) => showPreview(show, given, link),
  (e) => (e.code === 'link_password' ? askPassword(show, given) : showRefusal(show, e)));

/** A file holds a link as text, or its bytes. @param {File} file */
async function linkIn(file) {
  const text = await file.text();
  if (!text.startsWith('OR1')) return text;
  const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (b) => String.fromCharCode(b)).join('');
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Starts the camera, with a file or pasted text as alternatives. The address in the link does not matter. @param {Show} show */
export function askLink(show) {
  const scan = async () => {
    const link = await (await import('../qr/scan.mjs')).scan(/\/c\/#J5JDD/);
    if (link) await openLink(show, { link });
  };
  const text = h('textarea', { class: 'door-link', id: 'config-text', rows: 3, autocapitalize: 'none', spellcheck: 'false' });
  const picker = h('input', { type: 'file', id: 'config-file', hidden: true, onchange: async () => {
    const [file] = picker.files;
    if (file?.size > 0 && file.size <= MAX_FILE) await openLink(show, { link: await linkIn(file), file: true });
    else showRefusal(show, { code: 'link_other' });
  } });
  show(say('config.title'), picker,
    form('config-paste', say('code.next'), [field('config-text', say('config.paste'), text, null)], () => (text.value.trim() ? openLink(show, { link: text.value }) : text.focus()), '…'),
    more(button('config-scan', say('config.scan'), scan), button('config-choose', say('config.file'), () => picker.click())));
  text.blur(); // the keyboard would cover the camera
  return scan();
}
