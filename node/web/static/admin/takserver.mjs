// @ts-check
// The card of this node's connection to a TAK server, on the Networks screen.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { Refusal, call, get } from './calls.mjs';
import { actions, button, card, chip, chooser, confirm, done, english, facts, field, form, line, live, named, notice, quiet, sheet } from './parts.mjs';

/** @typedef {{ address?: string, pin?: string, room?: string, connected: boolean, fault?: string, members: number, online: number, contacts: number, waiting: number }} Server */

const PATH = '/atak/server';
const MAX_BYTES = 180000; // the most that fits into one request

const base64 = async (/** @type {File} */ file) => btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (b) => String.fromCharCode(b)).join(''));

function connectForm(/** @type {string[]} */ files) {
  /** @type {Record<string, HTMLInputElement>} */
  const inputs = {};
  /** @type {(name: string, text: string, type?: string, hint?: string) => HTMLElement} */
  const ask = (name, text, type = 'text', hint = '') => {
    inputs[name] = line(`tak-${name}`, { type });
    return field(text, inputs[name], hint);
  };
  return form('tak-server', t('admin.tak.connect'), [
    ask('name', t('admin.tak.user'), 'text', t('admin.tak.user.hint')), ask('password', t('admin.tak.password'), 'password'),
    ask('address', t('admin.tak.address'), 'text', t('admin.tak.address.hint')),
    h('details', h('summary', t('admin.tak.more')),
      ask('room', t('admin.tak.room')), ask('file_password', t('admin.tak.file_password'), 'password'),
      ask('login', t('admin.tak.login')), ask('login_password', t('admin.tak.login_password'), 'password'), ask('pin', t('admin.tak.pin'))),
  ], async () => {
    const values = Object.entries(inputs).map(([name, input]) => [name, input.type === 'password' ? input.value : input.value.trim()]);
    await call('POST', PATH, { ...Object.fromEntries(values), files });
    done(t('admin.act.atak_server'));
  });
}

function showConnectDialog() {
  const dialog = sheet(t('admin.tak.connect'));
  dialog.show(h('p', t('admin.tak.files')), chooser('tak-files', t('admin.list.choose'), async (files) => {
    if (files.reduce((sum, file) => sum + file.size, 0) > MAX_BYTES) throw new Refusal('too_large');
    dialog.show(connectForm(await Promise.all(files.map(base64))));
  }, { multiple: true }));
}

const confirmDisconnect = () => confirm(t('admin.tak.disconnect'), [h('p', t('admin.tak.disconnect.about'))], () => call('DELETE', PATH).then(() => t('admin.tak.down')));

const serverCard = (/** @type {Server} */ s) => card(t('admin.tak'),
  s.address ? [h('p', { id: 'tak-state' }, s.connected ? chip(t('admin.tak.up'), 'good') : chip(t('admin.tak.down'), 'bad')), facts([
    [t('admin.tak.address'), named(s.address)], [t('admin.tak.room'), s.room && named(s.room)], [t('admin.tak.members'), `${s.online} / ${s.members}`],
    [t('admin.tak.contacts'), String(s.contacts)], [t('admin.tak.waiting'), String(s.waiting)], [t('admin.tak.pin'), s.pin?.replace(/.{8}/g, '$& ')],
  ])] : quiet(t('admin.tak.about')),
  s.fault ? notice(english(s.fault)) : null,
  actions(button(t('admin.tak.connect'), showConnectDialog, { id: 'tak-connect' }),
    s.address ? button(t('admin.tak.disconnect'), confirmDisconnect, { id: 'tak-disconnect', kind: 'danger' }) : null));

export const takServer = () => live(() => get(PATH), serverCard).el;
