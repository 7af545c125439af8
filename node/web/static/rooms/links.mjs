// @ts-check
// Fields for a room's links: invite links, and the links with which members ask an admin for a new
// owner.
import { h } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { fullTime, span, t } from '../lib/i18n.mjs';
import { drawCode } from '../qr/draw.mjs';
import { scan } from '../qr/scan.mjs';
import { button, choice } from '../ui/parts.mjs';
import { Mistake } from './fields.mjs';

/** @typedef {import('./rooms.mjs').Link} Link */

const LIFETIMES = [3600, 86400, 7 * 86400, 30 * 86400]; // seconds

/**
 * Builds a field into which a link is pasted or scanned.
 * @param {string} label
 */
export function linkField(label) {
  const input = h('textarea', { id: 'room-link', rows: 3, autocomplete: 'off', spellcheck: 'false', maxlength: 8000, placeholder: 'outrider://r/#…' });
  const fill = async () => { input.value = await scan(/^outrider:/i) || input.value; };
  return {
    el: h('div', { class: 'field' }, h('label', { for: 'room-link' }, label), input, button(t('room.link.scan'), fill, /** @type {object} */ ({ iconName: 'qr' }))),
    /** Sends the link to an endpoint of the rooms API, and returns the room. */
    async give(/** @type {string} */ call) {
      if (!/outrider:/i.test(input.value)) throw new Mistake(t('room.link.needed'));
      return api.rooms('POST', call, '', { link: input.value }).catch((e) => {
        throw e?.code === 'bad_request' ? new Mistake(t('room.link.bad')) : e;
      });
    },
  };
}

/** Builds the choice of a new link's lifetime. */
export function lifeField() {
  let lifetime = LIFETIMES[2];
  const el = choice(t('room.link.life'), 'link-life', LIFETIMES.map((s) => ({ value: s, label: span(s) })), lifetime, (/** @type {number} */ s) => { lifetime = s; });
  return { el, read: () => ({ ttl_s: lifetime }) };
}

/**
 * Shows a link for sharing: as text, and as a QR code if it has one.
 * @param {{link: string, qr?: string[]}} l
 */
export function handOut({ link, qr }) {
  const text = h('textarea', { id: 'room-link-out', rows: 3, readonly: true, 'aria-label': t('room.link'), value: link, onfocus: () => text.select() });
  const copy = () => {
    text.select();
    // on failure, the selected text can be copied by hand
    navigator.clipboard?.writeText(link).catch(() => {});
  };
  return [qr ? drawCode(qr, t('room.link.code'), 'room-qr') : null, h('div', { class: 'field' }, text), h('p', button(t('room.link.copy'), copy))];
}

/** @param {Link} l */
export const until = (l) => t('room.link.until', { time: fullTime(l.ends) });
