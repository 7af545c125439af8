// @ts-check
// Packet radios and the GPS receiver, on the serial ports that the node lists.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { button } from '../ui/parts.mjs';
import { english, field, form, notice, quiet, request, select } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */
/** @typedef {import('./parts.mjs').Radio} Radio */

/** Shortens a name from /dev/serial/by-id to the device's maker, model and serial number. */
const portName = (/** @type {string} */ port) => label(port.replace(/^usb-|-if00(-port0)?$/g, '').replaceAll('_', ' '), 120);
const portOptions = (/** @type {string[]} */ ports) => ports.map((port) => [port, portName(port)]);
const radioState = (/** @type {Radio} */ r) => (r.state === 'ready' ? t('panel.radios.ready', { n: r.neighbours }) : t(`status.radio.${r.state.replace('-', '_')}`));

/** @type {Topic['open']} */
function showAdd(sheet, node) {
  const port = select('radio-port', t('panel.radios.port'), portOptions(node.ports), node.ports[0]);
  const kind = select('radio-kind', t('panel.radios.kind'), [['meshtastic', 'Meshtastic'], ['rnode', 'RNode'], ['kiss', 'KISS'], ['serial', t('panel.radios.serial')]], 'meshtastic');
  const region = select('radio-region', t('panel.radios.region'), node.regions.map((name) => [name, name.toUpperCase()]), '');
  const baud = field('radio-baud', t('panel.radios.baud'), { inputmode: 'numeric', value: '9600', maxlength: 7 });
  const callsign = field('radio-callsign', t('panel.radios.callsign'), { maxlength: 9 });
  const paint = () => {
    region.el.hidden = kind.value() === 'meshtastic';
    baud.el.hidden = !['kiss', 'serial'].includes(kind.value());
    callsign.el.hidden = kind.value() !== 'kiss';
  };
  kind.el.addEventListener('change', paint);
  paint();
  const ifShown = (/** @type {typeof baud} */ input) => (input.el.hidden ? '' : input.value().trim());
  const speed = () => (/^\d*$/.test(ifShown(baud)) ? Number(ifShown(baud)) : -1); // the node then names the valid range
  sheet.show(form('radio-save', t('panel.radios.add'), [port.el, kind.el, region.el, baud.el, callsign.el],
    () => request('POST', '/radios', { kind: kind.value(), port: port.value(), region: ifShown(region), baud: speed(), callsign: ifShown(callsign) }).then(sheet.close)));
}

/** @param {import('./parts.mjs').Sheet} sheet @param {Radio} radio */
function radioCard(sheet, radio) {
  const confirm = () => sheet.show(form('radio-remove', t('panel.radios.remove'), [notice(t('panel.radios.removing', { name: radio.name }))],
    () => request('DELETE', `/radios/${encodeURIComponent(radio.name)}`).then(sheet.close), 'danger'));
  return h('section', { class: 'card panel-stack' }, h('div', h('p', { class: 'strong' }, radio.name), radio.port && quiet(portName(radio.port))), h('p', radioState(radio)),
    (radio.problems ?? []).map((problem) => notice(english(problem))), radio.port && button(t('panel.radios.remove'), confirm));
}

/** @type {Topic} */
export const radios = {
  id: 'radios',
  icon: 'mesh',
  summary: (node) => node.radios.map((r) => `${r.name}: ${radioState(r)}`).join('\n') || t('panel.radios.none'),
  attention: (node) => node.radios.some((r) => r.state === 'down'),
  open: (sheet, node) => sheet.show(node.radios.map((radio) => radioCard(sheet, radio)),
    node.ports.length > 0 ? button(t('panel.radios.add'), () => showAdd(sheet, node), { id: 'radio-add', kind: 'primary wide', iconName: 'plus' })
      : form('radio-again', t('panel.again'), [quiet(t('panel.no_port'))], async () => radios.open(sheet, await request('GET', '')), '')),
};

/** @type {Topic} */
export const gps = {
  id: 'gps',
  icon: 'position',
  summary: (node) => t(`panel.gps.state.${node.gps.state}`),
  attention: (node) => node.gps.state === 'unreachable',
  open(sheet, node) {
    const ports = [node.gps.source, ...node.ports].filter((port) => port && port !== 'gpsd');
    const source = select('gps-source', t('panel.radios.port'), [...portOptions(ports), ['gpsd', t('panel.gps.gpsd')], ['', t('panel.gps.state.off')]], node.gps.source);
    sheet.show(form('gps-save', t('panel.save'), [source.el, ports.length === 0 && quiet(t('panel.no_port'))], () => request('POST', '/gps', { source: source.value() }).then(sheet.close)));
  },
};
