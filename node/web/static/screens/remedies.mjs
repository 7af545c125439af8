// @ts-check
// Links from a node's warning to the page where it is put right, or else explained.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';

const thisNode = { href: '#/node', label: 'remedy.node' };
const admin = (/** @type {string} */ screen) => ({ href: `/admin/#${screen}`, label: 'more.admin' });
const handbook = (/** @type {string} */ page) => ({ href: `/handbook/${page}`, label: 'remedy.handbook' });

/** @type {Map<string, { href: string, label: string }>} */
const REMEDIES = new Map(Object.entries({
  clock_behind: thisNode,
  clock_disagrees: thisNode,
  clock_phone_differs: thisNode,
  clock_provisional: thisNode,
  clock_disputed: thisNode,
  config_waits: thisNode,
  node_expired: thisNode,
  user_expired: thisNode,
  config_merged: admin('groups'),
  members_end: admin('people'),
  renewal_off: admin('people'),
  board_replaced: handbook('backup'),
  radio_discloses: handbook('lora'),
  radio_position: handbook('lora'),
}));

/** @param {string} code */
export function remedyLink(code) {
  const remedy = REMEDIES.get(code);
  return remedy ? h('p', { class: 'actions' }, h('a', { class: 'button', href: remedy.href }, h('span', t(remedy.label)))) : null;
}
