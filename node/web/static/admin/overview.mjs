// @ts-check
// The first screen: the mesh, and what needs attention.
import { h } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { label } from '../lib/text.mjs';
import { get, may } from './calls.mjs';
import { checklistLink } from './checklist.mjs';
import { inviteOne } from './invite.mjs';
import { askAll, problems, showNode } from './nodes.mjs';
import { actions, button, card, chip, live, named, row, screen } from './parts.mjs';
import { meshPicture } from './picture.mjs';

/** @typedef {import('./nodes.mjs').ListedNode} ListedNode */
/**
 * @typedef {{ nodes: ListedNode[], pushable: string[], update?: { version: string, state: string }, inReach: string[], people: import('./people.mjs').Person[],
 *   enrolments: import('./people.mjs').Enrolment[], endings: import('./people.mjs').Ending[], rootHere: boolean }} Network
 */

/** Leaves out what changes every second, since a repaint can swallow a tap. @param {ListedNode} n */
const steady = (n) => ({ ...n, last_seen: n.last_seen?.replace(/(T\d\d:\d\d):[\d.]+/, '$1:00'), report: n.report && { ...n.report, at: '', uptime_s: 0, free_bytes: 0 } });

/** @returns {Promise<Network>} */
async function load() {
  const [fleet, { peers }, { people }, waiting, admins] = await Promise.all(['/nodes', '/peers', '/network/people', '/network/enrolments', '/network/admins'].map(get));
  return { ...fleet, ...waiting, rootHere: admins.root_here, nodes: fleet.nodes.map(steady), people, inReach: peers.filter((/** @type {any} */ p) => !p.blocked && (p.up || p.in_reach)).map((/** @type {any} */ p) => p.id) };
}

/** One row for each thing to look at, the gravest first. @param {Network} network */
function attention({ nodes, pushable, update, enrolments, endings }) {
  const troubled = nodes.map((n) => ({ n, found: problems(n) })).filter((x) => x.found.length > 0);
  const grave = (/** @type {typeof troubled[number]} */ x) => Number(x.found.some((p) => p.tone === 'bad'));
  return [
    ...enrolments.filter((e) => e.state === 'conflict').map((e) => row(`attend-link-${e.id}`, named(e.name), chip(t('admin.state.conflict'), 'bad'), '#people', 'warn')),
    update && ['halted', 'unapproved'].includes(update.state) ? row('attend-update', label(update.version), chip(t(`admin.rollout.${update.state}`), 'bad'), '#updates', 'download') : null,
    ...troubled.sort((a, b) => grave(b) - grave(a)).map(({ n, found }) => row(`attend-${n.id}`, named(n.name), found.map((p) => h('span', { class: `problem ${p.tone}` }, p.detail ?? p.words)), () => showNode(n, pushable), 'node')),
    ...endings.map((e) => row(`attend-ending-${e.id}`, named(e.name || e.id), t('admin.ending', { when: fullTime(e.ends) }), '#people', 'expiry')),
  ].filter(Boolean);
}

/** Newcomers need no attention, because the node confirms them by itself. @param {Network} network */
function newcomers({ enrolments }) {
  const names = enrolments.filter((e) => e.state === 'waiting').map((e) => e.name);
  return names.length > 0 && h('p', h('a', { id: 'newcomers', href: '#people' }, t('admin.waiting.many', { n: names.length })), ' (', named(names.join(', ')), ')');
}

export function overviewScreen() {
  const ask = askAll('');
  return screen(t('admin.nav.overview'), live(load, (network) => {
    const { nodes, people } = network;
    const rows = attention(network);
    const overview = h('div', { class: 'overview', id: 'overview' },
      card(t('admin.nav.nodes'), meshPicture(nodes, network.inReach, (n) => showNode(n, network.pushable)), ask),
      h('div', { class: 'stack' },
        card(t('admin.attention'), rows.length > 0 ? h('ul', { id: 'attention' }, rows) : h('p', { class: 'mark good' }, icon('delivered'), t('admin.attention.none'))),
        card(t('admin.nav.people'), h('p', { id: 'people-count' }, t('admin.people.count', { n: people.filter((p) => p.state === 'joined').length, all: people.length })), newcomers(network),
          may('issue') ? actions(button(t('admin.invite'), () => inviteOne(people), { id: 'invite-one', kind: 'primary', sign: 'plus' })) : null)));
    const checklist = checklistLink(network.rootHere);
    return network.rootHere ? [checklist, overview] : [overview, checklist];
  }).el);
}
