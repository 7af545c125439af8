// @ts-check
// The People screen: the network's users, the enrolments (uses of a join link) that await an
// admin's decision, and the admin's actions on both.
import { h } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { fold, label } from '../lib/text.mjs';
import { get, may, mayAll, rehearse } from './calls.mjs';
import { inviteAgain, inviteList, inviteOne, inviteTeam, readList, resetPassword } from './invite.mjs';
import { howRead } from './lists.mjs';
import { delivery } from './links.mjs';
import { preview, showDevices } from './lost.mjs';
import { operatorsLink, operatorsScreen } from './operators.mjs';
import { act, actions, button, card, chip, choice, chooser, confirm, facts, handbookLink, line, live, mend, named, notice, points, quiet, row, rows, screen, sheet, word } from './parts.mjs';
import { showPetition } from './petition.mjs';
import { archiveWarnings } from './successor.mjs';
import { suspendButtons, suspendList } from './suspend.mjs';

/** @typedef {{ user_id: string, name: string, state: string, guest?: boolean, suspended?: boolean, groups?: string[] }} Person */
/** @typedef {{ id: string, name: string, state: string, users: { id: string, here: boolean }[], nodes: { id: string, here: boolean }[] }} Enrolment */
/** @typedef {{ name: string, id: string, ends: string, why: string }} Ending */

const MAX_UNFOLDED = 2;
const MAX_ROWS = 200; // the rest are found by searching
/** @type {Record<string, string>} */
const TONES = { joined: 'good', invited: 'wait', ended: 'bad' };

/** @param {Person} p */
const statusChips = (p) => [chip(word(`admin.state.${p.state}`, p.state), TONES[p.state]), p.guest ? chip(t('admin.guest')) : null, p.suspended ? chip(t('admin.state.suspended'), 'bad') : null,
  (p.groups ?? []).filter((g) => g !== 'default').map((g) => chip(named(g)))];

/**
 * Initials and a colour help to find a row. They are no proof of identity.
 * @param {Person} p
 */
const avatar = (p) => h('span', { class: `avatar tone-${p.user_id.charCodeAt(0) % 8}`, 'aria-hidden': 'true' }, (p.name.match(/(?<![\p{L}\p{M}\p{N}])[\p{L}\p{N}]/gu) ?? []).slice(0, 2).join('').toUpperCase());

/** @param {Person} p */
function showPerson(p) {
  const name = label(p.name);
  const signOut = () => confirm(t('admin.signout'), [h('p', t('admin.signout.about', { name }), ' ', t('admin.signout.tak'))],
    () => act('/admin/signout', { who: p.user_id }).then(() => t('admin.sent')));
  const deliveryChoice = delivery(true);
  const revoke = async () => confirm(t('admin.revoke'), [h('p', t('admin.revoke.about', { name })), await preview({ users: [p.user_id] }), deliveryChoice.el],
    () => deliveryChoice.run({ kind: 'revocation', user: p.user_id }, () => act('/network/revocations', { kind: 'user', who: p.user_id }).then(() => t('admin.revoke.done', { name }))), true);
  sheet(named(p.name)).show(h('p', { class: 'row-bottom wrap' }, statusChips(p)), facts([[t('admin.id'), h('code', p.user_id)]]), actions(
    may('revoke') && p.state !== 'invited' ? button(t('admin.signout'), signOut, { id: 'signout', sign: 'logout' }) : null,
    may('revoke') && p.state === 'joined' ? button(t('admin.devices'), () => showDevices(p.user_id), { id: 'devices', sign: 'node' }) : null,
    mayAll() && p.state === 'joined' ? button(t('admin.reset'), () => resetPassword(p), { id: 'reset-password', sign: 'key' }) : null,
    may('issue') ? button(t('admin.person.link'), () => inviteAgain(p), { id: 'new-link', sign: 'qr' }) : null,
    ...(may('revoke') ? suspendButtons(p) : []),
    may('revoke') ? button(t('admin.revoke'), revoke, { id: 'revoke', kind: 'danger', sign: 'blocked' }) : null));
}

function revokeList() {
  sheet(t('admin.revoke.list')).show(h('p', t('admin.revoke.list.about')), chooser('revoke-file', t('admin.list.choose'), async ([file]) => {
    const list = await readList(file);
    const body = { kind: 'user', names: list.map((r) => r.name) };
    const { names } = await rehearse('/admin/revocations', body);
    if (names.length === 0) throw mend(t('admin.nothing'));
    confirm(t('admin.revoke'), [h('p', t('admin.revoke.these', { n: names.length })), points(names.map(named)), howRead(list), await archiveWarnings(names)],
      () => act('/admin/revocations', { ...body, for_ever: true }).then(() => t('admin.sent')), true);
  }));
}

/**
 * Confirms an enrolment. If its join link was used twice, the admin picks the genuine user key and
 * node.
 * @param {Enrolment} e
 */
function admit(e) {
  const pick = (/** @type {string} */ id, /** @type {string} */ legend, /** @type {Enrolment['users']} */ list) => (list.length > 1 ? choice(id, legend, list.map((x) => [x.id, x.id])) : null);
  const user = pick('admit-user', t('admin.admit.key'), e.users);
  const node = pick('admit-node', t('admin.node'), e.nodes);
  confirm(t('admin.admit'), [h('p', t('admin.admit.about', { name: label(e.name) })), e.state === 'conflict' ? [notice(t('admin.admit.conflict')), handbookLink('members#one-link-for-a-team')] : null, user?.el, node?.el],
    () => act('/network/enrolments/accept', { who: e.id, user_key: user?.value(), node: node?.value() }).then(() => t('admin.sent')));
}

const renew = () => confirm(t('admin.renew'), [h('p', t('admin.renew.about'))], () => act('/network/renew').then((n) => t('admin.renew.done', n)));

/**
 * Renders the undecided enrolments and the certificates that expire soon.
 * @type {(enrolments: Enrolment[], endings: Ending[]) => unknown}
 */
function pendingCard(enrolments, endings) {
  const undecided = enrolments.filter((e) => e.state !== 'unused');
  if (undecided.length + endings.length === 0) return null;
  const refuse = async (/** @type {Enrolment} */ e) => confirm(t('admin.refuse'), [h('p', t('admin.refuse.about', { name: label(e.name) })), await archiveWarnings([e.name])],
    () => act('/network/enrolments/refuse', { who: e.id }).then(() => t('admin.sent')), true);
  const decisionList = (/** @type {Enrolment[]} */ list) => h('ul', { class: 'lines' }, list.map((e) => h('li',
    h('span', { id: `waits-${e.id}` }, h('span', { class: 'strong' }, named(e.name)), ' ', chip(t(`admin.state.${e.state}`), e.state === 'conflict' ? 'bad' : 'wait')),
    actions(may('issue') ? button(t('admin.admit'), () => admit(e), { id: `admit-${e.id}`, 'aria-describedby': `waits-${e.id}` }) : null,
      may('revoke') ? button(t('admin.refuse'), () => refuse(e), { id: `refuse-${e.id}`, kind: 'danger', 'aria-describedby': `waits-${e.id}` }) : null))));
  // When there are many ordinary enrolments, they are collapsed. Otherwise they would distract from
  // a join link that was used twice, and push the list of people out of view.
  const uncontested = undecided.filter((e) => e.state !== 'conflict');
  const unfolded = document.querySelector('#waiting details[open]') !== null;
  return card(t('admin.waiting'), h('div', { id: 'waiting' }, uncontested.length > 0 ? quiet(t('admin.waiting.about')) : null, decisionList(undecided.filter((e) => e.state === 'conflict')),
    uncontested.length > MAX_UNFOLDED ? h('details', { open: unfolded }, h('summary', t('admin.waiting.many', { n: uncontested.length })), decisionList(uncontested)) : decisionList(uncontested),
    points(endings.map((e) => [h('span', { class: 'strong' }, named(e.name || e.id)), ' ', t('admin.ending', { when: fullTime(e.ends) })]))),
  may('issue') ? actions(button(t('admin.renew'), renew, { id: 'renew' })) : null);
}

/** @param {string} below */
export function peopleScreen(below) {
  if (below === 'operators') return operatorsScreen();
  /** @type {Person[]} */
  let all = [];
  const search = line('people-search', { type: 'search', 'aria-label': t('admin.search'), placeholder: t('admin.search') });
  const stateFilter = choice('people-which', t('admin.people.which'), [['', t('admin.people.all')], ['joined', t('admin.state.joined')], ['invited', t('admin.state.invited')], ['suspended', t('admin.state.suspended')]]);
  const list = live(() => get('/network/people'), (/** @type {{ people: Person[] }} */ { people }) => {
    all = people;
    const found = people.filter((p) => (!stateFilter.value() || (p.suspended ? 'suspended' : p.state) === stateFilter.value()) && fold([p.name, ...p.groups ?? []].join(' ')).includes(fold(search.value.trim())));
    return [h('p', { class: 'quiet', id: 'people-count' }, t('admin.people.count', { n: people.filter((p) => p.state === 'joined').length, all: people.length })),
      rows(found.slice(0, MAX_ROWS).map((p) => row(`person-${p.user_id}`, named(p.name), statusChips(p), () => showPerson(p), avatar(p)))),
      found.length === 0 ? quiet(t('admin.nobody')) : null, found.length > MAX_ROWS ? quiet(t('admin.more_by_search')) : null];
  });
  search.addEventListener('input', list.repaint);
  stateFilter.el.addEventListener('change', list.repaint);
  return screen(t('admin.nav.people'),
    actions(may('issue') && [button(t('admin.invite'), () => inviteOne(all), { id: 'invite-one', kind: 'primary', sign: 'plus' }),
      button(t('admin.list'), inviteList, { id: 'invite-list', sign: 'files' }), button(t('admin.team'), inviteTeam, { id: 'invite-team', sign: 'qr' })], operatorsLink()),
    live(() => get('/network/enrolments'), (w) => pendingCard(w.enrolments, w.endings)).el,
    h('div', { class: 'filters' }, search, stateFilter.el), list.el,
    may('revoke') ? actions(button(t('admin.suspend.list'), suspendList, { id: 'suspend-list', kind: 'quiet' }), button(t('admin.revoke.list'), revokeList, { id: 'revoke-list', kind: 'quiet' })) : null,
    actions(may('issue') ? button(t('admin.renew'), renew, { id: 'renew-now', kind: 'quiet' }) : null, mayAll() ? button(t('admin.petition'), showPetition, { id: 'room-owner', kind: 'quiet' }) : null));
}
