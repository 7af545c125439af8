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

/** @param {HTMLElement} el @param {boolean} remembered */
function paintDevice(el, remembered) {
  const group = forbidden('remember-browsers') || state.policy?.switches?.settings?.reauthenticate?.group;
  const flip = () => {
    paintDevice(el, !remembered);
    el.focus();
  };
  const forget = () => recent.forget().then(() => api.call('DELETE', '/session/remember')).then(flip, (e) => failed(el, e));
  replace(el, group ? forbiddenBy(group) : [
    points([remembered ? 'delivered' : 'node', t('watch.does.resume')], recent.allowed() && [remembered ? 'delivered' : 'chats', t('watch.does.copy')]),
    remembered ? h('button', { type: 'button', class: 'button wide', id: 'remember-forget', onclick: forget }, t('watch.forget'))
      : passwordForm('remember', t('watch.remember'), (password) => recent.remember(password).then(flip), '')]);
}
