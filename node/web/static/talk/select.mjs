// @ts-check
// Several messages at once: forward, copy, delete.
import { h, replace } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { held, listen } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { iconButton, nameText } from '../ui/parts.mjs';
import { pressed } from './calls.mjs';
import { copy } from './copy.mjs';
import { deleteDialog } from './delete.mjs';
import { forwardDialog } from './forward.mjs';
import { icon } from './icons.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

const MOST = 100;

/** @type {((m?: Message) => void) | null} */
let begin = null;

/**
 * Begins to select in the open conversation.
 * @param {Message} [m] the first one
 */
export const select = (m) => begin?.(m);

export const canSelect = () => begin !== null;

/**
 * One message as it is copied: its own words alone, or among others with time and author.
 * @param {Message} m
 * @param {boolean} alone
 */
export function asText(m, alone) {
  const words = m.text ?? (m.location ? `${m.location.lat}, ${m.location.lon} ${m.location.note ?? ''}`.trim() : preview(m));
  return alone ? words : `[${fullTime(m.sent)}] ${nameText(m.from)}: ${words}`;
}

/**
 * Makes the messages of list selectable. It holds no content: a message may end while it is selected.
 * @param {HTMLElement} list
 * @param {() => void} repaint
 */
export function selection(list, repaint) {
  /** @type {Map<string, string>} */
  const chosen = new Map(); // id -> place
  const ids = () => [...chosen].sort(([, a], [, b]) => (a < b ? -1 : 1)).map(([id]) => id);
  const count = h('p', { class: 'strong', role: 'status' });
  const said = h('p', { class: 'select-said', role: 'alert' });
  const key = (/** @type {string} */ name, /** @type {string} */ label, /** @type {(e: Event) => void} */ onclick) => h('button', { type: 'button', class: 'select-key', id: `selected-${name}`, onclick }, icon(name), h('span', label));
  const keys = [
    key('forward', t('talk.forward'), () => forwardDialog(ids(), end)),
    key('copy', t('talk.copy'), pressed(said, async () => {
      const messages = await Promise.all(ids().map((id) => held(id) ?? api.message(id)));
      replace(said, t(await copy(messages.map((m) => asText(m, messages.length === 1)).join('\n')) ? 'talk.copied' : 'talk.copy_failed'));
    })),
    key('bin', t('talk.delete.short'), () => deleteDialog(ids(), end)),
  ];
  const close = iconButton('close', t('talk.select.end'), end, { id: 'selected-end' });
  const bar = h('div', { class: 'select-bar', id: 'selected', role: 'group', 'aria-label': t('talk.select'), hidden: true }, close, count, keys, said);

  function paint() {
    replace(count, t('talk.select.count', { n: chosen.size }));
    for (const k of keys) k.disabled = chosen.size === 0;
    list.classList.toggle('selecting', !bar.hidden);
    repaint();
  }

  function end() {
    bar.hidden = true;
    chosen.clear();
    replace(said);
    paint();
    list.parentElement?.focus({ preventScroll: true });
  }

  /** @param {MouseEvent} e */
  function toggle(e) {
    const target = /** @type {HTMLElement} */ (e.target);
    const m = bar.hidden ? null : held(/** @type {HTMLElement | null} */ (target.closest('.message'))?.dataset.id ?? '');
    if (!m) return;
    e.stopPropagation();
    if (!target.matches('.pick input')) e.preventDefault();
    const full = !chosen.has(m.id) && chosen.size >= MOST;
    replace(said, full ? t('talk.select.most', { n: MOST }) : null);
    if (!chosen.delete(m.id) && !full) chosen.set(m.id, m.place ?? '');
    paint();
  }

  /** @param {KeyboardEvent} e */
  function escape(e) {
    if (e.key !== 'Escape' || bar.hidden || document.querySelector('dialog[open]')) return;
    e.preventDefault();
    end();
  }

  const mine = (/** @type {Message} */ m = /** @type {any} */ (null)) => {
    bar.hidden = false;
    if (m) chosen.set(m.id, m.place ?? '');
    paint();
    close.focus();
  };
  begin = mine;
  list.addEventListener('click', toggle, { capture: true });
  document.addEventListener('keydown', escape, { capture: true });
  const deaf = listen((type, data) => { if (type === 'marks' && chosen.delete(data.deleted)) paint(); });

  return {
    bar,
    /**
     * Gives a message's line its box while messages are selected.
     * @param {HTMLElement} el
     * @param {Message} m
     */
    dress(el, m) {
      const has = el.firstElementChild?.matches('.pick');
      if (bar.hidden) {
        if (has) el.firstElementChild?.remove();
        return;
      }
      if (!has) el.prepend(h('label', { class: 'pick' }, h('input', { type: 'checkbox', 'aria-label': `${nameText(m.from)}: ${preview(m)}` })));
      /** @type {HTMLInputElement} */ (el.querySelector('.pick input')).checked = chosen.has(m.id);
    },
    leave() {
      if (begin === mine) begin = null;
      deaf();
      document.removeEventListener('keydown', escape, { capture: true });
    },
  };
}
