// @ts-check
// Selecting several messages to forward, copy or delete them.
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

const MAX_SELECTED = 100;

/**
 * The function that starts a selection in the open conversation, or null if none is open.
 * @type {((m?: Message) => void) | null}
 */
let activeStart = null;

/**
 * Starts selecting messages in the open conversation.
 * @param {Message} [m] a message to select first
 */
export const select = (m) => activeStart?.(m);

export const canSelect = () => activeStart !== null;

/**
 * Returns a message's text for the clipboard. If several messages are copied together, each text is
 * preceded by its time and author.
 * @param {Message} m
 * @param {boolean} alone
 */
export function asText(m, alone) {
  const words = m.text ?? (m.location ? `${m.location.lat}, ${m.location.lon} ${m.location.note ?? ''}`.trim() : preview(m));
  return alone ? words : `[${fullTime(m.sent)}] ${nameText(m.from)}: ${words}`;
}

/**
 * Makes the messages in the element `list` selectable. The selection holds IDs and no content,
 * because a selected message may expire or be deleted.
 * @param {HTMLElement} list
 * @param {() => void} repaint
 */
export function selection(list, repaint) {
  /** @type {Map<string, string>} */
  const chosen = new Map(); // message ID to its place in the order
  const ids = () => [...chosen].sort(([, a], [, b]) => (a < b ? -1 : 1)).map(([id]) => id);
  const count = h('p', { class: 'strong', role: 'status' });
  const status = h('p', { class: 'select-said', role: 'alert' });
  const actionButton = (/** @type {string} */ name, /** @type {string} */ label, /** @type {(e: Event) => void} */ onclick) => h('button', { type: 'button', class: 'select-key', id: `selected-${name}`, onclick }, icon(name), h('span', label));
  const buttons = [
    actionButton('forward', t('talk.forward'), () => forwardDialog(ids(), end)),
    actionButton('copy', t('talk.copy'), pressed(status, async () => {
      const messages = await Promise.all(ids().map((id) => held(id) ?? api.message(id)));
      replace(status, t(await copy(messages.map((m) => asText(m, messages.length === 1)).join('\n')) ? 'talk.copied' : 'talk.copy_failed'));
    })),
    actionButton('bin', t('talk.delete.short'), () => deleteDialog(ids(), end)),
  ];
  const close = iconButton('close', t('talk.select.end'), end, { id: 'selected-end' });
  const bar = h('div', { class: 'select-bar', id: 'selected', role: 'group', 'aria-label': t('talk.select'), hidden: true }, close, count, buttons, status);

  function paint() {
    replace(count, t('talk.select.count', { n: chosen.size }));
    for (const k of buttons) k.disabled = chosen.size === 0;
    list.classList.toggle('selecting', !bar.hidden);
    repaint();
  }

  function end() {
    bar.hidden = true;
    chosen.clear();
    replace(status);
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
    const full = !chosen.has(m.id) && chosen.size >= MAX_SELECTED;
    replace(status, full ? t('talk.select.most', { n: MAX_SELECTED }) : null);
    const wasSelected = chosen.delete(m.id);
    if (!wasSelected && !full) chosen.set(m.id, m.place ?? '');
    paint();
  }

  /** @param {KeyboardEvent} e */
  function onEscape(e) {
    if (e.key !== 'Escape' || bar.hidden || document.querySelector('dialog[open]')) return;
    e.preventDefault();
    end();
  }

  const start = (/** @type {Message} */ m = /** @type {any} */ (null)) => {
    bar.hidden = false;
    if (m) chosen.set(m.id, m.place ?? '');
    paint();
    close.focus();
  };
  activeStart = start;
  list.addEventListener('click', toggle, { capture: true });
  document.addEventListener('keydown', onEscape, { capture: true });
  const unsubscribe = listen((type, data) => { if (type === 'marks' && chosen.delete(data.deleted)) paint(); });

  return {
    bar,
    /**
     * Adds, updates or removes a message's checkbox to match the selection.
     * @param {HTMLElement} el
     * @param {Message} m
     */
    dress(el, m) {
      const hasCheckbox = el.firstElementChild?.matches('.pick');
      if (bar.hidden) {
        if (hasCheckbox) el.firstElementChild?.remove();
        return;
      }
      if (!hasCheckbox) el.prepend(h('label', { class: 'pick' }, h('input', { type: 'checkbox', 'aria-label': `${nameText(m.from)}: ${preview(m)}` })));
      /** @type {HTMLInputElement} */ (el.querySelector('.pick input')).checked = chosen.has(m.id);
    },
    leave() {
      if (activeStart === start) activeStart = null;
      unsubscribe();
      document.removeEventListener('keydown', onEscape, { capture: true });
    },
  };
}
