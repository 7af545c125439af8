// @ts-check
// Entry point of rooms/, which gives an open conversation the state of its group or room. The
// module is loaded when the user first opens a group or room.
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { on } from '../model.mjs';
import { nameText } from '../ui/parts.mjs';

export { createDialog } from './create.mjs';
export { membersDialog } from './members.mjs';

/** @typedef {{id: string, name?: string}} Person */
/** @typedef {Person & {role: string, added_by: Person, has_keys: boolean, key_changed?: boolean, outdated?: boolean}} Member */
/** @typedef {{title?: string, description?: string, ttl_s?: number, burn_s?: number, moderators_only?: boolean}} Settings */
/** @typedef {Settings & {kind: string, by: Person, people?: Person[], role?: string, time: string, void?: boolean, admin?: boolean}} Step */
/** @typedef {{security_group?: string, frozen?: boolean, crowd?: number, public?: boolean, in_the_clear?: boolean}} Default */
/** @typedef {{of: Person[], known: number, unaware: Person[]}} Removal */
/** @typedef {{id: string, link: string, ends: string, qr?: string[]}} Link */
/** @typedef {Person & {via: Person, time: string}} Asker */
/**
 * A room's links, join requests and deletion state.
 * @typedef {{deleted?: boolean, links?: Link[], asking?: Asker[], request?: string}} Door
 */
/** @typedef {Settings & {in: string, conversation: string, group: boolean, role: string, may_write: boolean, members: Member[], steps?: Step[], removal?: Removal, default?: Default} & Door} Room */

/** Loads this module's translations. */
export const prepare = () => addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default);

/**
 * Calls onRoom() with the room, now and whenever the room may have changed. Returns a function that
 * stops the calls.
 * @param {string} to
 * @param {(room: Room) => void} onRoom
 */
export function follow(to, onRoom) {
  let latestRequest = 0;
  const load = async () => {
    latestRequest++;
    const request = latestRequest;
    const room = await api.rooms('GET', to).catch(() => null); // the banner reports an unreachable node
    if (room && request === latestRequest) onRoom(room);
  };
  const stop = on(['rooms', 'users'], load); // 'users' also fires after each gap in the events
  load();
  return () => {
    latestRequest++;
    stop();
  };
}

/**
 * Returns the reason why the user cannot write in a room, or ''.
 * @param {Room} room
 */
export function silence(room) {
  if (room.deleted) return t('room.deleted');
  if (room.request) return t(`room.request.${room.request}`);
  if (room.role === 'outside') return t('room.outside');
  if (room.default?.frozen) return room.default.crowd ? t('room.crowd', { n: room.default.crowd }) : t('room.frozen');
  if (!room.may_write) return t('room.read_only');
  return room.members.length < 2 ? t('room.alone') : '';
}

/**
 * Shows a warning above the composer while outsiders can read the room.
 * @param {Room} room
 * @param {HTMLElement} composer
 */
export function warn(room, composer) {
  const shown = composer.querySelector('#compose-public');
  if (!room.default?.public && !room.default?.in_the_clear) shown?.remove();
  else if (!shown) composer.prepend(h('p', { class: 'notice archived', id: 'compose-public', role: 'status' }, icon('warn'), h('span', room.default.public ? t('room.public') : t('room.clear'))));
}

/**
 * Returns the notice lines for a room's conversation: its change history, then its open join
 * requests and warnings.
 * @param {Room} room
 */
export function lines(room) {
  const now = new Date().toISOString();
  return [
    ...historyLines(room),
    ...(room.asking ?? []).map((a) => ({ sent: a.time, line: t('room.asks', { name: nameText(a), via: nameText(a.via) }) })),
    ...room.members.filter((m) => m.key_changed).map((m) => ({ sent: now, line: t('room.key_changed', { name: nameText(m) }) })),
  ];
}

/** @param {Room} room */
function historyLines(room) {
  return (room.steps ?? []).filter((s) => !room.group || s.kind !== 'role' || s.admin).map((s) => {
    const description = t(`room.step.${s.kind === 'settings' && s.title ? 'title' : s.kind}`, {
      by: s.admin ? t('room.admin') : nameText(s.by), people: (s.people ?? []).map(nameText).join(', '), title: text.label(s.title, 60), role: s.role ? t(`room.role.${s.role}`) : '',
    });
    if (s.void) return { sent: s.time, line: t('room.step_void', { step: description }) };
    return { sent: s.time, line: s.kind === 'add' ? t('room.step_newcomers', { step: description }) : description };
  });
}
