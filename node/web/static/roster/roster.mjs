// @ts-check
// The screen People: everybody known here, with the silent first.
import { withPerson } from '../lib/conversation.mjs';
import { h, reconcile, replace } from '../lib/dom.mjs';
import { currentLanguage, number, span, t, until } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { conversationIn, forbidden, on, soon, state } from '../model.mjs';
import { avatar } from '../ui/chats.mjs';
import { aged, emptyState, hasTwin, iconButton, linkButton, name, nameText, shortID, standing } from '../ui/parts.mjs';
import { compareKey, standingMark } from '../ui/person.mjs';
import { withMap } from '../ui/readplace.mjs';
import { followRoster, placeInRoster, roster } from './list.mjs';
import { heardMark } from './words.mjs';

/**
 * @typedef {import('./list.mjs').Entry} Entry
 * @typedef {{id: string, name: string, self: boolean, has_keys: boolean, fingerprint?: string}} User
 */

const stateOf = (/** @type {User} */ u) => roster.entries.get(u.id)?.state ?? 'untracked';

export function rosterView() {
  const search = h('input', { type: 'search', class: 'search-input', placeholder: t('people.search'), 'aria-label': t('people.search'), autocomplete: 'off', spellcheck: 'false', maxlength: 100 });
  const groups = [group('silent', () => t('roster.silent', { span: span(roster.silentAfterS) })), group('heard', () => t('roster.heard')), group('untracked', () => '')];
  const note = h('div', { hidden: true });
  const el = h('section', { class: 'page people' },
    h('header', { class: 'pane-head' }, h('h1', t('people.title')), h('div', { class: 'search' }, icon('search'), search)), groups.map((g) => g.el), note);
  const paint = () => {
    const ready = state.users !== null && (roster.asked || state.connection === 'down'); // or the rows would jump
    const wanted = text.sameness(search.value);
    /** @type {User[]} */
    const users = (ready ? state.users : []).filter((/** @type {User} */ u) => matches(u, wanted));
    users.sort((a, b) => placeInRoster(a.id) - placeInRoster(b.id));
    groups.forEach((g) => g.paint(users));
    const alone = !wanted && users.length === 1 && users[0].self;
    note.hidden = users.length > 0 && !alone;
    if (!note.hidden) replace(note, ready ? nothing(search.value) : h('p', { class: 'empty' }, t('chats.loading')));
  };
  search.addEventListener('input', paint);
  const stops = [on(['users', 'roster', 'session', 'connection', 'policy'], paint), followRoster()];
  soon('users');
  paint();
  return { el, search, leave: () => stops.forEach((stop) => stop()) };
}

/** A search finds a person by name, id or node. @type {(u: User, wanted: string) => boolean} */
function matches(u, wanted) {
  return !wanted || u.id.startsWith(wanted) || [u.name, roster.entries.get(u.id)?.node?.name].some((words) => text.sameness(words).includes(wanted));
}

/** @type {(kind: Entry['state'], title: () => string) => {el: HTMLElement, paint: (users: User[]) => void}} */
function group(kind, title) {
  const heading = h('h2');
  const list = h('ul', { class: 'roster', id: `roster-${kind}` });
  const el = h('div', { class: 'roster-group', hidden: true }, heading, list);
  const signature = (/** @type {User} */ u) => JSON.stringify([u, { ...roster.entries.get(u.id), place: 0 }, hasTwin(u), forbidden('map'), state.connection === 'down', currentLanguage()]);
  const paint = (/** @type {User[]} */ all) => {
    const users = all.filter((u) => stateOf(u) === kind);
    el.hidden = users.length === 0;
    heading.hidden = !title();
    replace(heading, title(), ' ', h('span', { class: 'chip' }, number(users.length)));
    reconcile(list, users, (/** @type {User} */ u) => u.id, signature, row);
  };
  return { el, paint };
}

/** @param {string} typed */
function nothing(typed) {
  if (typed.trim()) return h('p', { class: 'empty' }, t('chats.found_none', { what: text.label(typed, 40) }));
  const admin = state.status?.has_admin ? [linkButton(t('more.admin'), `/admin/${location.search}#people`, /** @type {object} */ ({ kind: 'primary', iconName: 'key', id: 'people-admin' }))] : [];
  return emptyState('people', t('people.empty_title'), [t('people.empty'), t('people.invite')], ...admin);
}

/** @param {User} u */
function row(u) {
  const entry = roster.entries.get(u.id);
  const chat = conversationIn(withPerson(u.id));
  const href = chat ? `#/chats/c/${encodeURIComponent(chat.id)}` : `#/chats/u/${encodeURIComponent(u.id)}`;
  const inside = [avatar(u), h('span', { class: 'roster-facts' }, who(u), ' ', h('span', { class: 'roster-heard' }, u.self ? t('people.self') : heardMark(entry)), ' ',
    h('span', { class: 'roster-where' }, phoneMark(entry), ' ', nodeMark(entry?.node)))];
  return h('li', { class: 'person' },
    u.self ? h('div', { class: 'row' }, inside) : h('a', { class: 'row', href, title: t('people.write', { name: nameText(u) }), 'data-focus': 'row' }, inside),
    h('span', { class: 'roster-keys' }, positionButton(u, entry?.position_time),
      u.fingerprint ? iconButton('key', t('key.title', { name: nameText(u) }), () => compareKey(u.id), { 'data-focus': 'key' }) : null));
}

/** The name, and what is in doubt about it. The id is shown only where it tells two people apart. @param {User} u */
function who(u) {
  const mixed = text.mixedAlphabets(u.name);
  const confusable = mixed || hasTwin(u);
  return h('span', { class: 'roster-who' }, name(u, 'row-name'), ' ', confusable && h('code', { class: 'row-id' }, shortID(u.id)), standing(u), standingMark(u),
    !u.self && !u.has_keys && h('span', { class: 'mark wait' }, icon('expiry'), t('people.no_keys')),
    confusable && h('span', { class: 'row-warning' }, icon('warn'), t(mixed ? 'chat.mixed' : 'chat.twin')));
}

/** @param {Entry | undefined} entry */
function phoneMark(entry) {
  const phone = state.connection === 'down' ? undefined : entry?.phone;
  return h('span', { class: `roster-phone ${phone ?? ''}` }, phone && t(`roster.phone.${phone}`));
}

/** @param {Entry['node']} node */
function nodeMark(node) {
  if (!node) return null;
  const lost = !node.in_reach && node.last_heard; // a node that was never a neighbour may be reached through others
  return h('span', { class: 'roster-node' }, node.here ? t('roster.node.here') : t('roster.node', { name: text.label(node.name, 40) }),
    lost && [', ', h('span', { class: 'roster-out' }, t('roster.node.out'))]);
}

/** Shows the age of a position, and leads to it. @type {(u: User, time?: string) => HTMLElement | null} */
function positionButton(u, time) {
  if (!time) return null;
  const label = t('roster.position', { name: nameText(u) });
  const show = () => withMap((/** @type {any} */ map) => map.showPerson(u.id));
  return h('button', { type: 'button', class: 'icon-button roster-position', title: label, disabled: Boolean(forbidden('map')), 'data-focus': 'map', onclick: show },
    icon('position'), h('span', { class: 'vh' }, label), ' ', aged(time, () => span(-until(time))));
}
