// @ts-check
// The node's Wi-Fi hotspot.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { button, facts } from '../ui/parts.mjs';
import { field, form, isUnreachable, notice, passwordField, quiet, request, result } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */

const TIMEOUT_S = 120;

/** @param {{ ssid?: string, passphrase?: string }} wifi */
const credentials = (wifi) => facts([[t('panel.hotspot.name'), wifi.ssid], [t('panel.hotspot.passphrase'), wifi.passphrase && h('code', wifi.passphrase)]]);

/** @type {Topic['open']} */
function showEdit(sheet, { hotspot: wifi }) {
  const name = field('hotspot-name', t('panel.hotspot.name'), { value: wifi.ssid, maxlength: 32 });
  const passphrase = field('hotspot-passphrase', t('panel.hotspot.passphrase'), { value: wifi.passphrase, minlength: 8, maxlength: 63 });
  const password = passwordField();
  const advice = wifi.ssid ? notice(t('panel.hotspot.rejoin')) : quiet(t('panel.hotspot.optional'));
  sheet.show(form('hotspot-save', t(wifi.ssid ? 'panel.save' : 'panel.hotspot.on'), [name.el, passphrase.el, advice, password.el], async () => {
    const wanted = { ssid: name.value().trim() || wifi.ssid, passphrase: passphrase.value().trim() || wifi.passphrase };
    try {
      hotspot.open(sheet, await request('POST', '/hotspot', { on: true, ...wanted, password: password.value() }, TIMEOUT_S));
    } catch (cause) {
      if (!wifi.in_use || !isUnreachable(cause)) throw cause;
      sheet.show(result(t('panel.unconfirmed')), credentials(wanted));
    }
  }));
}

/** @param {import('./parts.mjs').Sheet} sheet */
function showOff(sheet) {
  const password = passwordField();
  sheet.show(form('hotspot-stop', t('panel.hotspot.off'), [notice(t('panel.hotspot.stopping')), password.el],
    () => request('POST', '/hotspot', { on: false, password: password.value() }, TIMEOUT_S).then(sheet.close), 'danger'));
}

/** @type {Topic} */
export const hotspot = {
  id: 'hotspot',
  icon: 'contact',
  summary: (node) => node.hotspot.ssid ?? t('panel.hotspot.is_off'),
  open(sheet, node) {
    if (!node.helper) return sheet.show(node.hotspot.ssid && credentials(node.hotspot), quiet(t('panel.no_helper')));
    if (!node.hotspot.ssid) return showEdit(sheet, node);
    return sheet.show(credentials(node.hotspot), button(t('panel.hotspot.change'), () => showEdit(sheet, node), { id: 'hotspot-change', kind: 'wide' }),
      node.hotspot.in_use ? quiet(t('panel.hotspot.in_use')) : button(t('panel.hotspot.off'), () => showOff(sheet), { id: 'hotspot-off', kind: 'wide' }));
  },
};
