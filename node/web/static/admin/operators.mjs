// @ts-check
// The Node operators screen: who has "This node" in the web app, and on which nodes.
import { h } from '../lib/dom.mjs';
import { currentLanguage, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { fold, label } from '../lib/text.mjs';
import { get, mayAll, rehearse } from './calls.mjs';
import { act, card, check, chip, choice, confirm, english, form, line, live, mend, named, notice, points, quiet, row, rows, screen, sheet } from './parts.mjs';

/** @typedef {{ id: string, name: string, reported: boolean }} OperatedNode */
/** @typedef {{ user_id: string, name: string, operates: string, groups?: string[], nodes?: OperatedNode[] }} Operator */

const PATH = '/network/operators';

/** Shows what a change would do, and signs it once the admin confirms. @type {(title: string, summary: unknown, body: object) => Promise<void>} */
async function preview(title, summary, body) {
  const { changes } = await rehearse(PATH, body);
  const details = h('details', { open: currentLanguage() === 'en' }, h('summary', t('admin.group.told')), points(changes.map(english)));
  confirm(title, [h('div', { id: 'preview' }, summary, details)], () => act(PATH, body).then(() => t('admin.sent')));
}

/** @type {(people: { user_id: string, name: string }[], operates: string) => Promise<void>} */
function previewReach(people, operates) {
  const summary = h('p', { class: 'strong' }, people.map((p) => label(p.name)).join(', '), ': ', t(`admin.operators.${operates}`));
  return preview(t('admin.group.apply'), summary, { names: people.map((p) => p.user_id), operates });
}

/** @param {Operator} o */
function reachChips({ operates, groups = [], nodes = [] }) {
  if (operates === 'none') return chip(t('admin.operators.none'));
  if (operates === 'any') return [chip(t('admin.operators.any'), 'good'), groups.map((group) => chip(named(group)))];
  return nodes.map((n) => chip(t(n.reported ? 'admin.operators.node' : 'admin.operators.unconfirmed', { name: label(n.name) }), n.reported ? 'good' : ''));
}

/** @param {Operator} o */
function showOperator(o) {
  const reach = choice('operates', t('admin.operators.which'), ['invited', 'any', 'none'].map((value) => [value, t(`admin.operators.${value}`)]), o.operates);
  sheet(named(o.name)).show(mayAll() ? form('operator', t('admin.group.review'), [reach.el], () => previewReach([o], reach.value())) : h('p', { class: 'row-bottom wrap' }, reachChips(o)));
}

async function addOperators() {
  /** @type {{ people: import('./people.mjs').Person[] }} */
  const { people } = await get('/network/people');
  const boxes = people.filter((p) => !p.guest).map((person) => ({ person, ...check(`operator-${person.user_id}`, named(person.name)) }));
  const search = line('operator-search', { type: 'search', 'aria-label': t('admin.search'), placeholder: t('admin.search') });
  search.addEventListener('input', () => boxes.forEach((b) => { b.el.hidden = !fold(b.person.name).includes(fold(search.value.trim())); }));
  sheet(t('admin.operators.add')).show(form('operators', t('admin.group.review'), [search, h('div', { class: 'members' }, boxes.map((b) => b.el))], () => {
    const chosen = boxes.filter((b) => b.input.checked).map((b) => b.person);
    if (chosen.length === 0) throw mend(t('admin.nothing'));
    return previewReach(chosen, 'any');
  }));
}

/** Offers to replace the security group in which an earlier release kept the operators. @param {string} group */
function conversionCard(group) {
  const review = () => preview(t('admin.operators.convert'), notice(t('admin.operators.update_first')), { convert: group });
  return card(t('admin.operators.convert'), h('p', t('admin.operators.convert.about', { group: label(group) })), mayAll() && form('convert', t('admin.group.review'), [], review, ''));
}

/** @param {{ operators: Operator[], convertible?: string }} list */
const paint = ({ operators, convertible }) => [
  convertible && conversionCard(convertible),
  rows(operators.map((o) => row(`operates-${o.user_id}`, named(o.name), reachChips(o), () => showOperator(o), 'people'))),
  operators.length === 0 && quiet(t('admin.nobody')),
];

export const operatorsScreen = () => screen(t('admin.policy.operators'), quiet(t('admin.operators.about')),
  mayAll() && form('operators-add', t('admin.operators.add'), [], addOperators),
  live(() => get(PATH), paint).el);

export const operatorsLink = () => h('a', { class: 'button', id: 'to-operators', href: '#people/operators' }, icon('settings'), h('span', t('admin.policy.operators')));
