// @ts-check
// The list beside the map: all that the picture shows, in words and by keyboard.
import { h, svg } from '../lib/dom.mjs';
import { ago, clock, number, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { formatLatLon, toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { conversationIn } from '../model.mjs';
import { aged, nameText } from '../ui/parts.mjs';
import { ROLES, SIDES } from './form.mjs';
import { way } from './geometry.mjs';
import { bearingText, metresText } from './grid.mjs';
import { key, mapIcon } from './keys.mjs';
import { colourOf, signOf } from './marks.mjs';
import { sizeText } from './sketch.mjs';
import { pointsOf } from './things.mjs';

/**
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {Record<'show' | 'edit' | 'move' | 'remove', (m: Thing) => void>} Acts
 */

/** @type {(...parts: any[]) => any[]} */
const dotted = (...parts) => parts.filter(Boolean).flatMap((p, i) => (i ? [' · ', p] : [p]));

/** @type {(own: Thing, m: Thing) => HTMLElement} */
function wayOf(own, m) {
  const { metres, bearing } = way(own, m);
  return h('span', { class: 'place-way' }, h('span', metresText(metres)), ' ', h('span', { class: 'way-bearing' },
    svg('svg', { class: 'icon way-arrow', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M12 3l6 17-6-4.500-6 4.500z', transform: `rotate(${bearing.toFixed(0)} 12 12)` })), bearingText(bearing)));
}

/** What a symbol says, for who cannot see it. @param {Thing} m */
function kindText(m) {
  const [, side, role = ''] = /^a-(.)-(.+)$/.exec(m.type ?? '') ?? [];
  const known = Object.keys(ROLES).findLast((r) => `${role}-`.startsWith(`${r}-`));
  if (m.kind === 'emergency' || !SIDES[side]) return t(`map.kind.${m.kind}`);
  return [t(`map.side.${SIDES[side]}`), known && t(`map.role.${ROLES[known]}`)].filter(Boolean).join(', ');
}

/** @type {(m: Thing, chosen: boolean) => any[]} */
function personLines(m, chosen) {
  const l = m.message.location;
  const until = Date.parse(l.live_until);
  const moving = m.course === undefined ? null : dotted(t('map.course', { course: bearingText(m.course) }), l.speed_ms > 0 && `${number(l.speed_ms * 3.6, { maximumFractionDigits: 0 })}\u00a0km/h`);
  return [
    h('p', { class: 'quiet' }, dotted(h('span', { class: 'mgrs' }, toMGRS(m.lat, m.lon)), moving, Number.isFinite(until) && m.status !== 'ended' && t('map.until', { time: clock(until) }))),
    l.note ? h('p', { class: 'note', dir: 'auto' }, text.label(l.note, 200)) : null,
    chosen ? [
      h('p', { class: 'quiet' }, dotted(formatLatLon(m.lat, m.lon), m.accuracy && t('position.accuracy', { m: number(Math.round(m.accuracy)) }),
        l.team && h('bdi', text.label(l.team, 30)), l.role && h('bdi', text.label(l.role, 30)), l.battery > 0 && t('map.battery', { n: Number(l.battery) }))),
      h('div', { class: 'place-keys' }, h('a', { class: 'button', href: `#/chats/c/${encodeURIComponent(m.message.conversation)}`, 'data-focus': 'chat' }, icon('chats'), h('span', t('map.chat')))),
    ] : null,
  ];
}

/** @type {(m: Thing, chosen: boolean, acts: Acts) => any[]} */
function objectLines(m, chosen, acts) {
  const o = m.object;
  const alarm = m.kind === 'emergency';
  if (!chosen && !alarm) return [];
  const act = (/** @type {'edit' | 'move' | 'remove'} */ name, /** @type {string} */ words) => key(name, words, () => acts[name](m), { 'data-focus': name });
  const chat = conversationIn(o.in);
  const facts = [
    h('p', { class: 'quiet' }, dotted(h('span', { class: 'mgrs' }, m.unplaced ? t('sos.unplaced') : toMGRS(m.lat, m.lon)), sizeText(m.kind, pointsOf(o), Number(o.radius_m) || 0))),
    o.remarks ? h('p', { class: 'note', dir: 'auto' }, text.plain(String(o.remarks).slice(0, 2000))) : null,
  ];
  return o.layer ? facts : [
    facts,
    h('p', { class: 'quiet' }, dotted(t('map.by', { name: o.mine ? t('map.me') : nameText({ name: o.author_name, id: o.author }) }),
      o.everybody ? t('map.everybody') : chat && h('bdi', nameText(chat.with)), o.mine && o.readers > 0 && reach(o))),
    !alarm ? h('div', { class: 'place-keys' }, act('edit', t('map.edit')), act('move', t('map.move')), act('remove', t('map.delete'))) : null,
    alarm && o.mine ? h('div', { class: 'place-keys' }, act('move', t('map.move')), act('remove', t('map.end_alarm'))) : null,
  ];
}

/** @type {(m: Thing, own: Thing | null, chosen: boolean, acts: Acts) => HTMLElement} */
export function card(m, own, chosen, acts) {
  const sign = m.outline ? mapIcon(m.kind) : svg('svg', { class: `sign is-${m.kind}`, viewBox: '-22 -22 44 44', 'aria-hidden': 'true' }, signOf(m));
  if (m.outline) sign.firstChild.setAttribute('stroke', colourOf(m.object.colour)?.slice(0, 7) ?? 'currentColor');
  const is = m.status ?? (m.old ? 'old' : 'recent');
  const status = is !== 'recent' && h('span', { class: is === 'live' ? 'is-fresh' : 'is-old' }, t(`position.is.${is}`));
  const age = m.time && aged(m.time, (time) => (m.object?.fix_time ? t('position.fixed', { ago: ago(time) }) : ago(time)));
  return h('li', { class: `card ${m.object ? 'object-card' : 'place-card'} is-${m.kind}${m.old ? ' old' : ''}${chosen ? ' chosen' : ''}` },
    h('button', { type: 'button', class: 'place-row', 'data-focus': 'show', 'aria-pressed': String(chosen), onclick: () => acts.show(m) }, sign,
      h('span', { class: 'place-words' }, h('bdi', { class: 'strong' }, m.name), ' ', h('span', { class: 'quiet' }, dotted(m.object && (m.object.layer ?? kindText(m)), status, age))), ' ', own && !m.unplaced ? wayOf(own, m) : null),
    m.object ? objectLines(m, chosen, acts) : personLines(m, chosen));
}

/** An emergency has reached a person only when it is on their phone. Of other objects only nodes tell. */
function reach(/** @type {any} */ o) {
  const [nodes, phones, all] = [o.reached, o.fetched, o.readers].map((n) => Number(n) || 0);
  if (o.kind !== 'emergency') return t('state.delivered_n', { have: nodes, all });
  const words = t('map.reached', { have: phones, all });
  return nodes > phones ? `${words}, ${t('state.at_nodes', { count: nodes - phones })}` : words;
}
