// @ts-check
// Links of a room: inviting, asking to join, and asking an admin for a new owner.
import { h, svg } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { fullTime, span, t } from '../lib/i18n.mjs';
import { button, choice } from '../ui/parts.mjs';
import { Mistake } from './fields.mjs';

/** @typedef {import('./rooms.mjs').Link} Link */

const LIVES = [3600, 86400, 7 * 86400, 30 * 86400]; // seconds
const QUIET = 4; // modules of empty border that a reader needs

/**
 * A field to paste a link into.
 * @param {string} label
 */
export function linkField(label) {
  const input = h('textarea', { id: 'room-link', rows: 3, autocomplete: 'off', spellcheck: 'false', maxlength: 8000, placeholder: 'outrider://r/#…' });
  return {
    el: h('div', { class: 'field' }, h('label', { for: 'room-link' }, label), input),
    /** Gives the link to a call, and returns the room. */
    async give(/** @type {string} */ call) {
      if (!/outrider:/i.test(input.value)) throw new Mistake(t('room.link.needed'));
      return api.rooms('POST', call, '', { link: input.value }).catch((e) => {
        throw e?.code === 'bad_request' ? new Mistake(t('room.link.bad')) : e;
      });
    },
  };
}

/** How long a new link holds. */
export function lifeField() {
  let life = LIVES[2];
  const el = choice(t('room.link.life'), 'link-life', LIVES.map((s) => ({ value: s, label: span(s) })), life, (/** @type {number} */ s) => { life = s; });
  return { el, read: () => ({ ttl_s: life }) };
}

/**
 * A link to be handed on, as text and as a code if it has one.
 * @param {{link: string, qr?: string[]}} l
 */
export function handOut({ link, qr }) {
  const text = h('textarea', { id: 'room-link-out', rows: 3, readonly: true, 'aria-label': t('room.link'), value: link, onfocus: () => text.select() });
  const copy = () => {
    text.select();
    navigator.clipboard?.writeText(link).catch(() => {}); // it is selected, to be copied by hand
  };
  return [qr ? code(qr) : null, h('div', { class: 'field' }, text), h('p', button(t('room.link.copy'), copy))];
}

/** @param {string[]} rows */
function code(rows) {
  const side = rows.length + 2 * QUIET;
  const d = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map((m) => `M${m.index + QUIET} ${y + QUIET}h${m[0].length}v1h-${m[0].length}z`)).join('');
  return svg('svg', { id: 'room-qr', viewBox: `0 0 ${side} ${side}`, width: 260, height: 260, role: 'img', 'aria-label': t('room.link.code'), 'shape-rendering': 'crispEdges' },
    svg('rect', { width: side, height: side, fill: '#fff' }), svg('path', { d, fill: '#000' }));
}

/** @param {Link} l */
export const until = (l) => t('room.link.until', { time: fullTime(l.ends) });
