// @ts-check
// Beginning and ending radio silence.
import { h, replace } from '../lib/dom.mjs';
import { clock, fullTime, now, span, t } from '../lib/i18n.mjs';
import { english, form, isUnreachable, notice, quiet, request, result, select } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */

const DURATIONS = [900, 1800, 3600, 3 * 3600, 8 * 3600, 24 * 3600]; // seconds

/** @param {import('./parts.mjs').Silence} order */
function describe(order) {
  const end = now() + order.for_s * 1000;
  const time = order.for_s < 12 * 3600 ? clock(end) : fullTime(end);
  if (order.links) return t('panel.silence.some', { time, links: order.links.join(', ') });
  return order.except ? t('panel.silence.except', { time, links: order.except.join(', ') }) : t('panel.silence.all', { time });
}

/** @type {Topic['open']} */
function showBegin(sheet, node) {
  const duration = select('silence-for', t('panel.silence.for'), DURATIONS.map((s) => [String(s), span(s)]), '3600');
  const consequence = h('div', { id: 'silence-consequence', 'aria-live': 'polite' });
  const wifiOff = h('input', { type: 'checkbox', id: 'silence-wifi', checked: Boolean(node.wifi) });
  const cutOff = [notice(t('panel.silence.cut')), node.wifi && h('label', { class: 'check' }, wifiOff, h('span', t('panel.silence.wifi_off')))];
  const paint = () => replace(consequence, own.checked ? cutOff : quiet(t('panel.silence.spared', { links: node.own_links.join(', ') })));
  const own = h('input', { type: 'checkbox', id: 'silence-own', onchange: paint });
  paint();
  const ownChoice = node.own_links.length > 0 && [h('label', { class: 'check' }, own, h('span', t('panel.silence.own'))), consequence];
  sheet.show(form('silence-begin', t('panel.silence.begin'), [notice(t('panel.silence.sos')), duration.el, ownChoice], async () => {
    try {
      showActive(sheet, await request('POST', '/silence', { for_s: Number(duration.value()), own_link: own.checked, wifi_off: own.checked && wifiOff.checked }));
    } catch (cause) {
      if (!own.checked || !isUnreachable(cause)) throw cause;
      sheet.show(result(t('panel.unconfirmed')), quiet(t('panel.silence.limits')));
    }
  }, 'danger'));
}

/** @type {Topic['open']} */
function showActive(sheet, node) {
  sheet.show(result(silence.summary(node)), notice(t('panel.silence.sos')), (node.silence.warnings ?? []).map((w) => notice(english(w))), quiet(t('panel.silence.limits')),
    form('silence-end', t('panel.silence.end'), [], () => request('DELETE', '/silence').then(sheet.close)),
    form('silence-again', t('panel.silence.again'), [], async () => showBegin(sheet, node), '')); // last, where a double tap on Begin lands
}

/** @type {Topic} */
export const silence = {
  id: 'silence',
  icon: 'muted',
  summary: (node) => node.silence.silences.map(describe).join(' ') || t('panel.silence.off'),
  attention: (node) => node.silence.silences.length > 0,
  open: (sheet, node) => (node.silence.silences.length > 0 ? showActive : showBegin)(sheet, node),
};
