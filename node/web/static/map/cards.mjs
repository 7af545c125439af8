// @ts-check
// The cards in the list beside the map. They describe everything on the map in text, and work with
// the keyboard. A Thing is a person or a shared object on the map.
import { h, svg } from '../lib/dom.mjs';
import { ago, clock, now, number, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { formatLatLon, toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { conversationIn } from '../model.mjs';
import { answerPanel } from '../obligations/answer.mjs';
import { formatBearing } from '../place/bearing.mjs';
import { rowOfObject } from '../report/list.mjs';
import { reportLink } from '../report/onmap.mjs';
import { stateText, summaryText } from '../report/state.mjs';
import { roster } from '../roster/list.mjs';
import { heardMark } from '../roster/words.mjs';
import { aged, ageNote, nameText } from '../ui/parts.mjs';
import { ROLES, SIDES } from './form.mjs';
import { bearingTo, way } from './geometry.mjs';
import { metresText } from './grid.mjs';
import { key, mapIcon } from './keys.mjs';
import { colourOf, signOf } from './marks.mjs';
import { sizeText } from './sketch.mjs';
import { pointsOf } from './things.mjs';

/**
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {Record<'show' | 'navigate' | 'mark' | 'edit' | 'move' | 'remove', (m: Thing) => void>} Acts
 */

/** @type {(...parts: any[]) => any[]} */
const joinWithDots = (...parts) => parts.filter(Boolean).flatMap((p, i) => (i ? [' · ', p] : [p]));

/** @type {(own: Thing, m: Thing) => HTMLElement} */
function distanceAndBearing(own, thing) {
  const { metres, bearing } = way(own, thing);
  return h('span', { class: 'place-way' }, h('span', metresText(metres)), ' ', h('span', { class: 'way-bearing' },
    svg('svg', { class: 'icon way-arrow', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M12 3l6 17-6-4.500-6 4.500z', transform: `rotate(${bearing.toFixed(0)} 12 12)` })), bearingTo(own, thing)));
}

/**
 * Describes a symbol in words, for users who cannot see it.
 * @param {Thing} thing
 */
function kindText(thing) {
  const [, side, role = ''] = /^a-(.)-(.+)$/.exec(thing.type ?? '') ?? [];
  const known = Object.keys(ROLES).findLast((r) => `${role}-`.startsWith(`${r}-`));
  if (thing.kind === 'emergency' || !SIDES[side]) return t(`map.kind.${thing.kind}`);
  return [t(`map.side.${SIDES[side]}`), known && t(`map.role.${ROLES[known]}`)].filter(Boolean).join(', ');
}

/** Says what an object is. A MEDEVAC says who needs help, and who is coming. @param {Thing} thing */
function whatText(thing) {
  const row = thing.alarm && thing.kind !== 'emergency' ? rowOfObject(thing.object) : undefined;
  if (!row) return thing.object.layer ?? kindText(thing);
  return h('bdi', row.state === 'taken' ? stateText(row) : summaryText(row));
}

/** @type {(m: Thing, acts: Acts) => HTMLElement} */
const navigateButton = (thing, actions) => key('navigate', t('map.nav.start'), () => actions.navigate(thing), { 'data-focus': 'navigate' });

/** @type {(m: Thing, chosen: boolean, acts: Acts) => any[]} */
function personLines(thing, selected, actions) {
  const l = thing.message.location;
  const until = Date.parse(l.live_until);
  const moving = thing.course === undefined ? null : joinWithDots(t('map.course', { course: formatBearing(thing.course, thing, now()) }), l.speed_ms > 0 && `${number(l.speed_ms * 3.6, { maximumFractionDigits: 0 })}\u00a0km/h`);
  const entry = roster.entries.get(thing.message.from.id);
  return [
    h('p', { class: 'quiet' }, joinWithDots(h('span', { class: 'mgrs' }, toMGRS(thing.lat, thing.lon)), entry?.state === 'silent' && !thing.old && heardMark(entry), moving, Number.isFinite(until) && thing.status !== 'ended' && t('map.until', { time: clock(until) }))),
    l.note ? h('p', { class: 'note', dir: 'auto' }, text.label(l.note, 200)) : null,
    selected ? [
      h('p', { class: 'quiet' }, joinWithDots(formatLatLon(thing.lat, thing.lon), thing.accuracy && t('position.accuracy', { m: number(Math.round(thing.accuracy)) }),
        l.team && h('bdi', text.label(l.team, 30)), l.role && h('bdi', text.label(l.role, 30)), l.battery > 0 && t('map.battery', { n: Number(l.battery) }))),
      h('div', { class: 'place-keys' }, h('a', { class: 'button', href: `#/chats/c/${encodeURIComponent(thing.message.conversation)}`, 'data-focus': 'chat' }, icon('chats'), h('span', t('map.chat'))), navigateButton(thing, actions)),
    ] : null,
  ];
}

/** @type {(m: Thing, chosen: boolean, acts: Acts) => any[]} */
function objectLines(thing, selected, actions) {
  const o = thing.object;
  const isEmergency = thing.kind === 'emergency';
  if (!selected && !isEmergency) return [];
  const actionButton = (/** @type {'edit' | 'move' | 'remove'} */ name, /** @type {string} */ words) => key(name, words, () => actions[name](thing), { 'data-focus': name });
  const chat = conversationIn(o.in);
  const facts = [
    h('p', { class: 'quiet' }, joinWithDots(h('span', { class: 'mgrs' }, thing.unplaced ? t('sos.unplaced') : toMGRS(thing.lat, thing.lon)), sizeText(thing.kind, pointsOf(o), Number(o.radius_m) || 0))),
    o.remarks ? h('p', { class: 'note', dir: 'auto' }, text.plain(String(o.remarks).slice(0, 2000))) : null,
  ];
  return o.layer ? [facts, reportLink(o)] : [
    facts,
    h('p', { class: 'quiet' }, joinWithDots(t('map.by', { name: o.mine ? t('map.me') : nameText({ name: o.author_name, id: o.author }) }),
      o.everybody ? t('map.everybody') : chat && h('bdi', nameText(chat.with)), o.mine && o.readers > 0 && deliveryText(o))),
    !isEmergency ? h('div', { class: 'place-keys' }, actionButton('edit', t('map.edit')), actionButton('move', t('map.move')), actionButton('remove', t('map.delete'))) : null,
    isEmergency ? answerPanel(o) : reportLink(o),
    isEmergency && o.mine ? h('div', { class: 'place-keys' }, actionButton('move', t('map.move')), actionButton('remove', t('map.end_alarm'))) : null,
  ];
}

/** @type {(m: Thing, own: Thing | null, chosen: boolean, acts: Acts) => HTMLElement} */
export function card(thing, own, selected, actions) {
  const sign = thing.outline ? mapIcon(thing.kind) : svg('svg', { class: `sign is-${thing.kind}`, viewBox: '-22 -22 44 44', 'aria-hidden': 'true' }, signOf(thing));
  if (thing.outline) sign.firstChild.setAttribute('stroke', colourOf(thing.object.colour)?.slice(0, 7) ?? 'currentColor');
  const freshness = thing.status ?? (thing.old ? 'old' : 'recent');
  const status = freshness !== 'recent' && h('span', { class: freshness === 'live' ? 'is-fresh' : 'is-old' }, t(`position.is.${freshness}`));
  const source = thing.message ?? thing.object;
  const age = thing.time && aged(thing.time, (time) => (thing.object?.fix_time ? t('position.fixed', { ago: ago(time) }) : ago(time)));
  return h('li', { class: `card ${thing.object ? 'object-card' : 'place-card'} is-${thing.kind}${thing.alarm ? ` alarm-${thing.alarm}` : ''}${thing.old ? ' old' : ''}${selected ? ' chosen' : ''}` },
    h('button', { type: 'button', class: 'place-row', 'data-focus': 'show', 'aria-pressed': String(selected), onclick: () => actions.show(thing) }, sign,
      h('span', { class: 'place-words' }, h('bdi', { class: 'strong' }, thing.name), ' ', h('span', { class: 'quiet' }, joinWithDots(thing.object && whatText(thing), status, age, source?.may_be_old && ageNote(source)))), ' ', own && !thing.unplaced ? distanceAndBearing(own, thing) : null),
    thing.object ? objectLines(thing, selected, actions) : personLines(thing, selected, actions),
    selected && thing.object && !thing.unplaced ? h('div', { class: 'place-keys' }, navigateButton(thing, actions),
      thing.object.layer && thing.kind === 'marker' ? key('pin', t('map.kind.marker'), () => actions.mark(thing), { 'data-focus': 'mark' }) : null) : null);
}

/**
 * Describes how far an object has been delivered. An emergency counts as delivered only once it is
 * on the recipient's phone. Any other object counts as delivered once the recipient's node has it.
 */
function deliveryText(/** @type {any} */ o) {
  const [nodes, phones, all] = [o.reached, o.fetched, o.readers].map((n) => Number(n) || 0);
  if (o.kind !== 'emergency') return t('state.delivered_n', { have: nodes, all });
  const words = t('map.reached', { have: phones, all });
  return nodes > phones ? `${words}, ${t('state.at_nodes', { count: nodes - phones })}` : words;
}
