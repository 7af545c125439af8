// @ts-check
// Connects the apps that go on working while a phone's screen is off.
import { call } from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { currentLanguage, t } from '../lib/i18n.mjs';
import { forbidden, state } from '../model.mjs';
import { copy } from '../talk/copy.mjs';
import { everybodyTitle, isEverybody, loadEverybody } from '../report/everybody.mjs';
import { announce, choice, dialog, iconButton, nameText } from '../ui/parts.mjs';
import { forbiddenBy, passwordForm } from './forms.mjs';
import { settingsLinks } from './trackers.mjs';

export { prepare } from './watch.mjs';

/** @typedef {{id: string, name: string, tracks?: boolean}} App */

/** @type {App[]} */
const APPS = [{ id: 'ntfy', name: 'ntfy' }, { id: 'owntracks', name: 'OwnTracks', tracks: true }, { id: 'traccar', name: 'Traccar Client', tracks: true }];
const CHATS = 11; // the most recent, besides Everybody

export function open() {
  loadEverybody();
  const { body } = dialog(t('more.apps'), { cls: 'watch-dialog' });
  const show = (/** @type {App} */ app, /** @type {unknown} */ content) => {
    const view = h('div', { tabindex: '-1' }, h('h3', app.name), content);
    replace(body, view);
    view.focus();
  };
  const row = (/** @type {App} */ app) => h('li', h('button', { type: 'button', class: 'button app-row', id: `app-${app.id}`, onclick: () => show(app, form(app, (token) => show(app, settings(app, token)))) },
    icon(app.tracks ? 'position' : 'FLASH'), h('span', h('b', app.name), ' ', h('span', { class: 'quiet' }, t(app.tracks ? 'apps.tracks' : 'apps.alerts')))));
  const group = forbidden('phone-apps');
  replace(body, group ? forbiddenBy(group) : [h('p', t('apps.intro')), h('ul', APPS.map(row))]);
}

/** @param {App} app @param {(token: string) => void} created */
function form(app, created) {
  if (app.tracks && forbidden('location')) return forbiddenBy(forbidden('location'));
  let to = app.tracks ? 'everybody' : undefined;
  const chats = [{ value: 'everybody', label: nameText({ name: everybodyTitle() ?? t('apps.everybody') }) }, ...(state.conversations ?? []).filter((c) => !isEverybody(c)).slice(0, CHATS).map((c) => ({ value: c.in, label: nameText(c.with) }))];
  return [h('p', t('apps.keys')), app.tracks && choice(t('apps.to'), 'app-to', chats, to, (/** @type {string} */ value) => { to = value; }), app.tracks && h('p', t('apps.send_only')),
    passwordForm('app', t('apps.connect'), async (password) => created((await call('POST', '/apps', { body: { app: app.id, in: to, lang: currentLanguage(), password, send_only: app.tracks }, quiet: true })).token))];
}

/** @param {App} app @param {string} token */
function settings(app, token) {
  const address = `${location.origin}/v1/${app.id}`;
  const configure = () => location.assign(settingsLinks[app.id](`${address}/${token}`));
  return [app.tracks && [h('p', h('button', { type: 'button', class: 'button primary wide', id: 'app-configure', onclick: configure }, t('apps.configure', { app: app.name }))), h('p', t('apps.configure.what'))],
    h('p', { class: app.tracks && 'quiet' }, t(`apps.how.${app.id}`)),
    app.tracks ? copyable('app-address', t('apps.address'), `${address}/${token}`) : [copyable('app-topic', t('apps.topic'), token), copyable('app-address', t('apps.address'), address)],
    h('p', { class: 'quiet' }, t('apps.once'))];
}

/** @type {(id: string, label: string, value: string) => HTMLElement} */
function copyable(id, label, value) {
  const key = iconButton('copy', t('apps.copy', { what: label }), async () => {
    if (!await copy(value)) return;
    replace(key, icon('delivered'));
    announce(t('apps.copied'));
  });
  return h('div', { class: 'app-value' }, h('div', h('span', { class: 'quiet' }, label), h('code', { id }, value)), key);
}
