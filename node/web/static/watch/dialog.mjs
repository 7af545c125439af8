// @ts-check
// Starts and ends a watch, and has the node remember this browser.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden, state } from '../model.mjs';
import * as recent from '../keep/recent.mjs';
import { dialog, errorText } from '../ui/parts.mjs';
import { forbiddenBy, passwordForm } from './forms.mjs';
import { duty } from './load.mjs';
import { beginWatch, endWatch } from './watch.mjs';

export { prepare } from './watch.mjs';

const points = (/** @type {(string[] | false)[]} */ ...rows) => h('ul', { class: 'watch-points' }, rows.map((row) => row && h('li', icon(row[0]), h('span', row[1]))));

export function open() {
  const { body, close } = dialog(t('more.watch'), { cls: 'watch-dialog' });
  const toggle = () => {
    (duty.user ? endWatch : beginWatch)();
    close();
  };
  const device = h('div', { id: 'remember', tabindex: '-1' });
  replace(body,
    points(['eye', t('watch.does.screen')], ['warn', t('watch.does.alarm')], ['lock', t(forbidden('watch') ? 'watch.does.stop' : 'watch.does.lock')]),
    h('button', { type: 'button', class: 'button primary wide', id: 'watch-toggle', onclick: toggle }, t(duty.user ? 'watch.end' : 'watch.begin')),
    h('h3', t('watch.remember')), device);
  api.session().then((s) => paintDevice(device, s.remembered), (e) => failed(device, e));
}

/** @type {(el: HTMLElement, e: unknown) => void} */
const failed = (el, e) => replace(el, h('p', { class: 'error', role: 'alert' }, errorText(e)));

/** Asks for the password and, where an offline copy is allowed, its passphrase. @param {string} label @param {() => unknown} done */
function rememberForm(label, done) {
  const input = h('input', { id: 'remember-passphrase', type: 'password', autocomplete: 'off', maxlength: 1000, 'aria-describedby': 'passphrase-hint' });
  const more = recent.allowed() ? h('div', { class: 'field' }, h('label', { for: input.id }, t('keep.passphrase')), input,
    h('p', { class: 'quiet', id: 'passphrase-hint' }, t('watch.passphrase', { count: recent.MIN_PASSPHRASE }))) : null;
  return passwordForm('remember', label, (password) => recent.remember(password, input.value).then(done), { kind: '', more });
}

/** @param {HTMLElement} el @param {boolean} remembered */
async function paintDevice(el, remembered) {
  const group = forbidden('remember-browsers') || state.policy?.switches?.settings?.reauthenticate?.group;
  const copied = remembered && await recent.hasPassphrase();
  const repaint = (/** @type {boolean} */ now) => paintDevice(el, now).then(() => el.focus());
  const forget = () => recent.forget().then(() => api.call('DELETE', '/session/remember')).then(() => repaint(false), (e) => failed(el, e));
  const complete = remembered && (copied || !recent.allowed());
  replace(el, group ? forbiddenBy(group) : [
    points([remembered ? 'delivered' : 'node', t('watch.does.resume')], recent.allowed() && [copied ? 'delivered' : 'chats', t('watch.does.copy')]),
    remembered ? h('button', { type: 'button', class: 'button wide', id: 'remember-forget', onclick: forget }, t('watch.forget')) : null,
    complete ? null : rememberForm(t(remembered ? 'watch.copy' : 'watch.remember'), () => repaint(true))]);
}
