// @ts-check
// Wi-Fi links to other nodes, a joined Wi-Fi network, and the addresses of the Ethernet ports.
import { h } from '../lib/dom.mjs';
import { span, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { button, facts } from '../ui/parts.mjs';
import { english, field, form, isUnreachable, notice, passwordField, quiet, request } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */
/** @typedef {import('./parts.mjs').Sheet} Sheet */
/** @typedef {import('./parts.mjs').WiFi} WiFi */

const TIMEOUT_S = 90; // joining a network can take a minute

const linkState = (/** @type {WiFi} */ state) => t(`panel.wifi.state.${state.links}`);

/** @param {WiFi} state */
function describe(state) {
  return [facts([
    [t('panel.wifi.links'), linkState(state)],
    [t('panel.wifi.parent'), state.parent && `${label(state.parent, 40)}, ${state.signal_dbm} dBm`],
    [t('panel.wifi.children'), state.children || null],
    ['802.11s', state.mesh],
    [label(state.network ?? '', 40), state.network && (state.joined ?? t('panel.wifi.unconnected'))],
    ...state.ports.map((port) => [port.name, port.addresses.join(', ') || t('panel.wifi.unconnected')]),
  ]), (state.problems ?? []).map((problem) => notice(english(problem)))];
}

/** Shows a change on trial. Without `state`, the change has cut this device off. @type {(sheet: Sheet, state?: WiFi) => void} */
function showTrial(sheet, state) {
  const then = (/** @type {string} */ method, /** @type {string} */ path) => async () => wifi.open(sheet, await request(method, path, undefined, TIMEOUT_S));
  if (!state) {
    sheet.show(notice(t('panel.wifi.cut')), form('wifi-again', t('panel.again'), [], then('GET', '')));
    return;
  }
  sheet.show(notice(t('panel.wifi.trial', { span: span(state.undo_in_s ?? 0) })), describe(state),
    form('wifi-keep', t('panel.wifi.keep'), [], then('PUT', '/wifi/trial')),
    form('wifi-undo', t('panel.wifi.undo'), [], then('DELETE', '/wifi/trial'), ''));
}

/** Asks for the user's password, and tries a change. @type {(sheet: Sheet, text: string, parts: unknown[], change: () => object) => void} */
function showChange(sheet, text, parts, change) {
  const password = passwordField();
  sheet.show(form('wifi-try', text, [parts, password.el], async () => {
    try {
      wifi.open(sheet, await request('POST', '/wifi', { ...change(), password: password.value() }, TIMEOUT_S));
    } catch (cause) {
      if (!isUnreachable(cause)) throw cause;
      showTrial(sheet);
    }
  }));
}

/** @param {Sheet} sheet */
function showJoin(sheet) {
  const name = field('wifi-name', t('panel.hotspot.name'), { maxlength: 32, required: true });
  const passphrase = field('wifi-passphrase', t('panel.hotspot.passphrase'), { maxlength: 64 });
  showChange(sheet, t('panel.wifi.join'), [quiet(t('panel.wifi.join.about')), name.el, passphrase.el], () => ({ network: name.value().trim(), passphrase: passphrase.value().trim() }));
}

/** @type {(sheet: Sheet, port: WiFi['ports'][number]) => void} */
function showPort(sheet, port) {
  const address = field('wifi-address', t('panel.wifi.port', { port: port.name }), { value: port.fixed ?? '', placeholder: '192.168.1.20/24', maxlength: 40 });
  showChange(sheet, t('panel.save'), [address.el, quiet(t('panel.wifi.port.about'))], () => ({ port: port.name, address: address.value() }));
}

/** @type {(sheet: Sheet, state: WiFi) => unknown[]} */
function actions(sheet, state) {
  const action = (/** @type {string} */ id, /** @type {string} */ text, /** @type {() => void} */ show) => button(text, show, { id: `wifi-${id}`, kind: 'wide' });
  const turnOn = state.links === 'off';
  const toggle = t(turnOn ? 'panel.wifi.on' : 'panel.wifi.off');
  return [
    action('links', toggle, () => showChange(sheet, toggle, [h('p', t('panel.wifi.about'))], () => ({ links: turnOn }))),
    state.network ? action('leave', t('panel.wifi.leave'), () => showChange(sheet, t('panel.wifi.leave'), [], () => ({ network: '' })))
      : action('join', t('panel.wifi.join'), () => showJoin(sheet)),
    state.ports.map((port, i) => action(`port-${i}`, t('panel.wifi.port', { port: port.name }), () => showPort(sheet, port))),
  ];
}

/** @type {Topic} */
export const wifi = {
  id: 'wifi',
  icon: 'mesh',
  summary: ({ wifi: state }) => (state?.undo_in_s ? t('panel.wifi.trial', { span: span(state.undo_in_s) }) : t(`panel.wifi.state.${state?.links ?? 'off'}`)),
  attention: ({ wifi: state }) => Boolean(state?.undo_in_s || state?.problems),
  open(sheet, { wifi: state }) {
    if (!state) return sheet.show(quiet(t('panel.no_helper')));
    return state.undo_in_s ? showTrial(sheet, state) : sheet.show(describe(state), actions(sheet, state));
  },
};
