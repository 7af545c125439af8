// @ts-check
// Links of a room: inviting, asking to join, and asking an admin for a new owner.
import { h } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { fullTime, span, t } from '../lib/i18n.mjs';
import { drawCode } from '../qr/draw.mjs';
import { scan } from '../qr/scan.mjs';
import { button, choice } from '../ui/parts.mjs';
import { Mistake } from './fields.mjs';

/** @typedef {import('./rooms.mjs').Link} Link */

const LIVES = [3600, 86400, 7 * 86400, 30 * 86400]; // seconds

/**
 * A field to paste or scan a link into.
 * @param {string} label
 */
export function linkField(label) {
  const input = h('textarea', { id: 'room-link', rows: 3, autocomplete: 'off', spellcheck: 'false', maxlength: 8000, placeholder: 'outrider://r/#…' });
  const fill = async () => { input.value = await scan(/^outrider:/i) || input.value; };
  return {
    el: h('div', { class: 'field' }, h('label', { for: 'room-link' }, label), input, button(t('room.link.scan'), fill, /** @type {object} */ ({ iconName: 'qr' }))),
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
  return [qr ? drawCode(qr, t('room.link.code'), 'room-qr') : null, h('div', { class: 'field' }, text), h('p', button(t('room.link.copy'), copy))];
}

/** @param {Link} l */
export const until = (l) => t('room.link.until', { time: fullTime(l.ends) });
