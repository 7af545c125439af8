// @ts-check
// The checklist on which setup ends. The ticks come from the node's state, but for the card and the
// backup: only this browser knows that those have reached a printer or a phone.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { idleSeconds } from '../lib/idle.mjs';
import { BACKUP_SAVED, CARD_PRINTED, recall } from '../lib/local.mjs';
import { confirmPhrase, showAddAdmin } from './admins.mjs';
import { get, mayAll } from './calls.mjs';
import { showCard } from './card.mjs';
import { inviteOne } from './invite.mjs';
import { showRename } from './nodes.mjs';
import { act, actions, card, done, field, form, line, live, mend, quiet, row, rows, screen, sheet } from './parts.mjs';

/** Maps are listed only to users, so this needs the same browser's login to the web app. */
async function hasMap() {
  const answer = await fetch('/v1/maps', { cache: 'no-store', headers: { 'Outrider-Idle': String(idleSeconds()) } }).then((r) => r.json()).catch(() => ({}));
  return Boolean(answer.maps?.some((/** @type {{ problem?: string }} */ m) => !m.problem));
}

async function load() {
  const [{ nodes }, { people }, admins, { configs }] = await Promise.all(['/nodes', '/network/people', '/network/admins', '/policy'].map(get));
  const { id, name } = nodes.find((/** @type {{ self: boolean }} */ n) => n.self);
  const room = configs.some((/** @type {{ network_rooms?: string[] }} */ c) => c.network_rooms?.length);
  const fullAdmins = admins.admins.filter((/** @type {{ role: string, removed: boolean }} */ a) => a.role === 'full' && !a.removed).length;
  return { node: { id, name, self: true, ended: false }, people, room, rootHere: admins.root_here, fullAdmins, map: await hasMap(), printed: Boolean(recall(CARD_PRINTED)), saved: Boolean(recall(BACKUP_SAVED)) };
}

function offerRoom() {
  const title = line('room-title', { value: t('admin.start.room.title'), maxlength: 64 });
  sheet(t('admin.start.room')).show(form('room', t('admin.start.room'), [field(t('admin.name'), title, t('admin.start.room.about'))], async () => {
    if (!title.value.trim()) throw mend(t('admin.name.missing'));
    await act('/configs', { group: 'default', push: true, network_rooms: [title.value.trim()] });
    done(t('admin.done'));
  }));
}

/** @param {Awaited<ReturnType<typeof load>>} state */
function paint({ node, people, room, rootHere, fullAdmins, map, printed, saved }) {
  const items = [
    { id: 'name', sign: 'node', ticked: !node.id.startsWith(node.name) || node.name.length < 8, open: () => showRename(node) }, // an unnamed node goes by the start of its ID
    { id: 'invite', sign: 'people', ticked: people.length > 1, open: () => inviteOne(people) },
    ...(room ? [] : [{ id: 'room', sign: 'chats', ticked: false, open: offerRoom }]),
    { id: 'map', sign: 'map', ticked: map, open: `/${location.search}#/map/layers` },
    { id: 'card', sign: 'qr', ticked: printed, open: () => showCard(node) },
    { id: 'phrase', sign: 'key', ticked: !rootHere, open: rootHere ? confirmPhrase : '#admins' },
    { id: 'admin', sign: 'shield', ticked: fullAdmins > 1, open: showAddAdmin },
    { id: 'backup', sign: 'download', ticked: saved, open: `/${location.search}#/node` },
  ];
  return h('div', { class: 'stack', id: 'checklist' },
    quiet(t('admin.start.count', { done: items.filter((item) => item.ticked).length, all: items.length })),
    rows(items.map(({ id, sign, ticked, open }) => row(`start-${id}`, t(`admin.start.${id}`), ticked ? t('admin.start.ticked') : t(`admin.start.${id}.about`), open,
      h('span', { class: ticked ? 'avatar ticked' : 'avatar' }, icon(ticked ? 'delivered' : sign))))));
}

export const checklistScreen = () => screen(t('admin.start'), mayAll() ? live(load, paint).el : null,
  actions(h('a', { class: 'button primary', id: 'start-chats', href: `/${location.search}` }, icon('chats'), h('span', t('admin.chats')))));

/** The overview's link to the checklist, with a warning while the root key is on this node. @param {boolean} rootHere */
export function checklistLink(rootHere) {
  const link = actions(h('a', { class: 'button', id: 'to-checklist', href: '#start' }, icon('delivered'), h('span', t('admin.start'))));
  return mayAll() && (rootHere ? card(t('admin.start.phrase'), quiet(t('admin.root.here')), link) : link);
}
