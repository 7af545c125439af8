// @ts-check
// The dialog that lists a group's or room's members, and the forms that change its membership and
// settings.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { span, t } from '../lib/i18n.mjs';
import { changed, state } from '../model.mjs';
import { avatar } from '../ui/chats.mjs';
import { button, choice, dialog, facts, hasTwin, iconButton, name, nameText, shortID } from '../ui/parts.mjs';
import { form, Mistake, peopleField, settingsFields } from './fields.mjs';
import { handOut, lifeField, linkField, until } from './links.mjs';

/** @typedef {import('./rooms.mjs').Room} Room */
/** @typedef {import('./rooms.mjs').Member} Member */
/** @typedef {{room: Room, body: HTMLElement, busy: boolean}} View busy: a form is shown, which updates must not replace */

/**
 * Opens the member list. Returns a function that takes an updated room.
 * @param {Room} room
 */
export function membersDialog(room) {
  /** @type {View} */
  const view = { room, body: dialog(text.label(room.title, 60), { cls: 'sheet' }).body, busy: false };
  showOverview(view);
  return (/** @type {Room} */ updated) => {
    const same = JSON.stringify(updated) === JSON.stringify(view.room);
    view.room = updated;
    if (!view.busy && !same) showOverview(view);
  };
}

/**
 * @param {View} view
 * @param {unknown[]} children
 */
function show(view, ...children) {
  const focused = view.body.contains(document.activeElement);
  replace(view.body, children);
  if (focused) /** @type {HTMLElement | null} */ (view.body.querySelector('input:not([hidden]), button'))?.focus();
}

/** @param {Room} room */
const mayChange = (room) => room.role !== 'outside' && (room.group || room.role !== 'member');

/** @param {Room} room */
function kindDescription(room) {
  if (!room.default) return t(room.group ? 'room.group.what' : 'room.room.what');
  return room.default.security_group ? t('room.default.group', { name: room.default.security_group }) : t('room.default.all');
}

/**
 * The members who have not confirmed a removal are listed in full up to this number. A longer list
 * is collapsed.
 */
const MAX_UNFOLDED = 20;

/** @param {Room} room */
function removalStatus({ removal: last, members }) {
  if (!last) return null;
  const n = last.unaware.length;
  return h('div', { id: 'room-removal' }, h('h3', t('room.removal.last')),
    h('p', t('room.removal', { names: last.of.map((p) => nameText(p)).join(', '), known: last.known, all: members.length })),
    n ? [h('details', { open: n <= MAX_UNFOLDED }, h('summary', t('room.removal.unaware', { n })), h('p', last.unaware.map((p) => nameText(p)).join(', '))),
      h('p', { class: 'quiet' }, t('room.removal.what'))] : null);
}

/** @param {View} view */
function showOverview(view) {
  const { room } = view;
  const owns = !room.group && room.role === 'owner';
  const mayAct = room.role !== 'outside' && !room.default;
  const title = { name: text.label(room.title, 60) };
  view.busy = false;
  show(view,
    room.description ? h('p', { class: 'text', dir: 'auto' }, text.plain(room.description)) : null,
    facts([[t('room.kind'), kindDescription(room)], [t('room.ttl'), room.ttl_s ? span(room.ttl_s) : ''], [t('room.burn'), room.burn_s ? span(room.burn_s) : '']]),
    room.request ? h('p', t(`room.request.${room.request}`)) : null,
    room.deleted ? h('p', t('room.deleted')) : null,
    room.moderators_only ? h('p', { class: 'quiet' }, t('room.read_only')) : null,
    removalStatus(room),
    room.asking ? [h('h3', t('room.asking')), h('ul', { class: 'rows', id: 'room-asking' }, room.asking.map((a) => joinRequestRow(view, a)))] : null,
    room.members.length ? h('h3', t('room.members', { n: room.members.length })) : null,
    h('ul', { class: 'rows', id: 'room-members' }, room.members.map((m) => memberRow(view, m))),
    room.links ? [h('h3', t('room.links')), h('ul', { class: 'rows', id: 'room-links' }, room.links.map((l) => linkRow(view, l)))] : null,
    owns ? h('p', { class: 'quiet' }, t('room.owner_stays')) : null,
    h('div', { class: 'actions' },
      mayChange(room) ? [button(t('room.add'), () => showAddForm(view), { kind: 'primary' }), button(t('room.settings'), () => showSettingsForm(view))] : null,
      mayAct ? button(t('room.invite'), () => showInviteForm(view)) : null,
      mayAct && !owns && room.members.length > 1 ? button(t('room.leave'), () => showConfirmation(view, t('room.leave.ask', title), t('room.leave'), 'leave')) : null,
      room.role === 'owner' ? button(t('room.delete'), () => showConfirmation(view, t('room.delete.ask', title), t('room.delete'), 'delete')) : null,
      mayAct && room.role !== 'owner' ? button(t('room.lost'), () => showNewOwnerRequest(view), { kind: 'quiet' }) : null));
}

/**
 * @param {View} view
 * @param {import('./rooms.mjs').Asker} a
 */
function joinRequestRow(view, a) {
  const members = [a.id];
  const who = { name: nameText(a), via: nameText(a.via) };
  const answer = () => showForm(view, [h('p', t('room.asks', who)), h('p', { class: 'quiet' }, t('room.add.what'))], t('room.approve'), 'add', () => ({ members }),
    button(t('room.refuse'), () => showConfirmation(view, t('room.refuse.ask', who), t('room.refuse'), 'refuse', { members })));
  return h('li', { class: 'person' },
    h('div', { class: 'row' }, h('span', { class: 'row-main' }, h('span', { class: 'row-top' }, name(a, 'row-name'), hasTwin(a) ? h('code', { class: 'row-id' }, shortID(a.id)) : null))),
    iconButton('more', t('room.answer', who), answer));
}

/**
 * @param {View} view
 * @param {import('./rooms.mjs').Link} l
 */
function linkRow(view, l) {
  return h('li', { class: 'person' },
    h('div', { class: 'row' }, h('span', { class: 'row-main' }, h('span', { class: 'row-top' }, h('code', l.id)), h('span', { class: 'row-bottom' }, until(l)))),
    iconButton('more', t('room.link.show', { id: l.id }), () => showForm(view, [handOut(l), h('p', { class: 'quiet' }, until(l))], t('room.link.revoke'), 'revoke', () => ({ id: l.id }))));
}

/** @param {View} view */
function showInviteForm(view) {
  const life = lifeField();
  const make = async () => {
    const link = await api.rooms('POST', view.room.in, 'link', life.read());
    show(view, handOut(link), h('p', { class: 'quiet' }, until(link)), h('div', { class: 'actions' }, backButton(view, 'room.done')));
  };
  view.busy = true;
  show(view, form([h('p', t(view.room.group ? 'room.invite.group' : 'room.invite.room')), life.el], t('room.link.make'), make, backButton(view, 'room.cancel')));
}

/** @param {View} view */
function showNewOwnerRequest(view) {
  let owner = /** @type {{id?: string}} */ (state.me ?? {}).id;
  const candidates = view.room.members.filter((m) => m.role !== 'owner').map((m) => ({ value: m.id, label: nameText(m) }));
  const showAnswerForm = (/** @type {unknown} */ above) => {
    const answer = linkField(t('room.lost.answer'));
    const accept = async () => {
      view.room = await answer.give('accept');
      showOverview(view);
    };
    show(view, form([above, answer.el], t('room.lost.accept'), accept, backButton(view, 'room.cancel')));
  };
  const make = async () => showAnswerForm([h('p', t('room.lost.give')), handOut(await api.rooms('POST', view.room.in, 'petition', { members: [owner] }))]);
  view.busy = true;
  show(view, form([h('p', t('room.lost.what')), choice(t('room.lost.heir'), 'room-heir', candidates, owner, (/** @type {string} */ id) => { owner = id; })],
    t('room.link.make'), make, [button(t('room.lost.have'), () => showAnswerForm(null)), backButton(view, 'room.cancel')]));
}

/**
 * @param {View} view
 * @param {string} labelKey
 */
const backButton = (view, labelKey) => button(t(labelKey), () => showOverview(view));

/**
 * @param {View} view
 * @param {Member} m
 */
function memberRow(view, m) {
  const { room } = view;
  const self = m.id === /** @type {{id?: string}} */ (state.me ?? {}).id;
  const notes = [room.group ? '' : t(`room.role.${m.role}`), m.added_by.id === m.id ? '' : t('room.added_by', { name: nameText(m.added_by) })];
  const warning = (m.key_changed && t('key.changed')) || (m.outdated && t('room.outdated')) || (!m.has_keys && t('people.no_keys'));
  return h('li', { class: 'person', 'data-member': m.id },
    h('div', { class: 'row' }, avatar(m), h('span', { class: 'row-main' },
      h('span', { class: 'row-top' }, name(m, 'row-name'), hasTwin(m) ? h('code', { class: 'row-id' }, shortID(m.id)) : null),
      h('span', { class: 'row-bottom wrap' }, h('span', { class: 'row-text' }, notes.filter(Boolean).join(' · '))),
      warning ? h('span', { class: 'row-warning' }, icon('warn'), warning) : null)),
    mayChange(room) && !self && m.role !== 'owner' ? iconButton('more', t('room.change', { name: nameText(m) }), () => showMemberActions(view, m)) : null);
}

/**
 * Shows a form in place of the member list. On submit, it calls body() and posts the result to an
 * endpoint of the rooms API, unless that result is an empty object.
 * @param {View} view
 * @param {unknown} fields
 * @param {string} label
 * @param {string} endpoint
 * @param {() => object | undefined} body
 * @param {unknown[]} others buttons
 */
function showForm(view, fields, label, endpoint, body, ...others) {
  const act = async () => {
    const request = body();
    if (!request || Object.keys(request).length > 0) view.room = await api.rooms('POST', view.room.in, endpoint, request);
    changed('rooms');
    showOverview(view);
  };
  view.busy = true;
  show(view, form(fields, label, act, [others, backButton(view, 'room.cancel')]));
}

/**
 * @param {View} view
 * @param {string} question
 * @param {string} label
 * @param {string} endpoint
 * @param {object} [body]
 */
const showConfirmation = (view, question, label, endpoint, body) => showForm(view, h('p', question), label, endpoint, () => body);

/** @param {View} view */
function showAddForm(view) {
  const people = peopleField(view.room.members.map((m) => m.id));
  showForm(view, [h('p', { class: 'quiet' }, t('room.add.what')), people.el], t('room.add_chosen'), 'add', () => {
    const chosen = people.read();
    if (!chosen.members.length && !chosen.security_groups.length) throw new Mistake(t('room.choose'));
    return chosen;
  });
}

/** @param {View} view */
function showSettingsForm(view) {
  const settings = settingsFields(view.room);
  settings.rules.hidden = view.room.group;
  showForm(view, settings.el, t('room.save'), 'settings', settings.read);
}

/**
 * @param {View} view
 * @param {Member} m
 */
function showMemberActions(view, m) {
  const { room } = view;
  const members = [m.id];
  const who = { name: nameText(m) };
  const remove = () => showConfirmation(view, t('room.remove.ask', who), t('room.remove'), 'remove', { members });
  if (room.group) {
    remove();
    return;
  }
  const role = m.role === 'member' ? 'moderator' : 'member';
  const handOver = () => showConfirmation(view, t('room.make_owner.ask', who), t('room.make.owner'), 'role', { members, role: 'owner' });
  showForm(view, h('h3', name(m)), t(`room.make.${role}`), 'role', () => ({ members, role }),
    room.role === 'owner' ? button(t('room.make.owner'), handOver) : null, button(t('room.remove'), remove));
}
