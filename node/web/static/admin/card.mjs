// @ts-check
// The printed card that tells people how to reach a node: Wi-Fi, address and certificate fingerprint.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { CARD_PRINTED, retain } from '../lib/local.mjs';
import { label } from '../lib/text.mjs';
import { get, session } from './calls.mjs';
import { printKey, qr } from './paper.mjs';
import { act, actions, field, line, live, named, notice, quiet, sheet } from './parts.mjs';

/** @typedef {{ urls: string[] | null, fingerprint: string, wifi?: string, wifi_password?: string }} Card */
/** @typedef {import('./nodes.mjs').ListedNode} ListedNode */

const secureAddress = (/** @type {Card | undefined} */ card) => card?.urls?.find((url) => url.startsWith('https:')) ?? '';

/** Where phones reach this node. A hotspot's address is the same on every node, so it is preferred. */
export async function phoneAddress() {
  const { card } = await get('/admin/cards/self').catch(() => ({}));
  return ((card?.wifi || location.protocol !== 'https:') && secureAddress(card)) || `${location.origin}/`;
}

/** The text that makes a phone's camera join a network. @type {(name: string, password: string) => string} */
function wifiCode(name, password) {
  const escaped = (/** @type {string} */ text) => text.replace(/[\\;,:"]/g, '\\$&');
  return password ? `WIFI:T:WPA;S:${escaped(name)};P:${escaped(password)};;` : `WIFI:T:nopass;S:${escaped(name)};;`;
}

/** @type {(s: import('./parts.mjs').Sheet, n: ListedNode, card: Card) => unknown} */
function editor(s, n, card) {
  const [wifi, password, address] = [line('card-wifi', { value: card.wifi ?? '' }), line('card-password', { value: card.wifi_password ?? '' }), line('card-address', { value: secureAddress(card).replace('https', 'http') })]; // leads a new phone to the CA
  const [preview, print] = [h('div', { id: 'card' }), h('div')];
  let turn = 0;
  const draw = async () => {
    const mine = ++turn;
    const value = (/** @type {string} */ text) => h('p', { class: 'secret' }, label(text, 256));
    const page = h('article', { class: 'node-card' }, h('h2', named(n.name), ' · ', named(session.network)),
      wifi.value ? h('section', { class: 'card-wifi' }, await qr(wifiCode(wifi.value, password.value)), h('h3', t('admin.card.join')), value(wifi.value), value(password.value), h('p', t('admin.card.stay'))) : null,
      address.value ? h('section', { class: 'card-address' }, await qr(address.value), h('h3', t('admin.card.open')), value(address.value), h('p', t('admin.card.then'))) : null,
      h('section', { class: 'card-fingerprint' }, h('h3', t('admin.card.compare')), value(card.fingerprint)));
    if (mine !== turn) return;
    replace(preview, page);
    const printButton = printKey(s, [page.cloneNode(true)]);
    if (n.self) printButton.addEventListener('click', () => retain(CARD_PRINTED, 'printed'));
    replace(print, actions(printButton));
  };
  draw();
  return [address.value ? null : notice(t('admin.card.local')),
    h('details', { open: !wifi.value || !address.value, oninput: draw }, h('summary', t('admin.card.edit')),
      field(t('admin.card.wifi'), wifi), field(t('admin.card.password'), password), field(t('admin.card.address'), address)), print, preview];
}

/** Another node sends its details when it is asked for a report. @param {ListedNode} n */
export async function showCard(n) {
  if (!n.self) await act('/nodes/ask', { node: n.id });
  const s = sheet(t('admin.card'));
  const reported = quiet();
  const load = async () => {
    const { card = null, at } = await get(`/admin/cards/${n.id}`);
    replace(reported, at ? `${t('admin.node.reported')}: ${fullTime(at)}` : null);
    return card;
  };
  s.show(live(load, (card) => (card ? editor(s, n, card) : quiet(t('admin.card.waiting')))).el, reported);
}
