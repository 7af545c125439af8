// @ts-check
// What the details of a message offer, and who has said what about it.
import { h, replace } from '../lib/dom.mjs';
import { newKey } from '../lib/api.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { changed, draftFor, sent } from '../model.mjs';
import { button, dialog, facts, name, nameText } from '../ui/parts.mjs';
import { isMe, sign } from './bubble.mjs';
import { ask, change, pressed } from './calls.mjs';
import { copy } from './copy.mjs';
import { deleteDialog } from './delete.mjs';
import { saveDialog } from './drawer.mjs';
import { forwardDialog } from './forward.mjs';
import { icon } from './icons.mjs';
import { asText, canSelect, select } from './select.mjs';
import { steering } from './steer.mjs';

/** @typedef {import('./calls.mjs').Message} Message */
/** @typedef {{error: HTMLElement, said: HTMLElement, once: string, outcome?: HTMLElement, sent?: number, steer?: HTMLElement}} Kept what outlasts a painting of the details */

// No emoji: a device may have no font for them, and red light leaves little of them.
const SIGNS = { yes: '+1', no: '-1', done: '✓', question: '?', important: '!' };

/** @type {(label: string, press: (e: Event) => unknown, more: object) => HTMLElement} */
const key = button;

/** @type {(picture: string, label: string, press: (e: Event) => unknown) => HTMLElement} */
const tile = (picture, label, onclick) => h('button', { type: 'button', class: 'select-key', 'data-focus': picture, onclick }, icon(picture), h('span', label));

/**
 * @param {Message} m
 * @param {{talk?: Kept}} view of the details
 * @param {() => void} close closes them
 */
export function actions(m, view, close) {
  /** @type {Kept} */
  const kept = view.talk ??= { error: h('p', { class: 'error', role: 'alert' }), said: h('p', { class: 'quiet', role: 'status' }), once: newKey() };
  const alive = Boolean(m.text || m.file || m.location && !m.location.live);
  const writes = alive && !document.querySelector('.composer[hidden]');
  const copying = (/** @type {string} */ text, /** @type {string} */ done) => async () => replace(kept.said, await copy(text) ? done : t('talk.copy_failed'));
  return h('section', { class: 'talk' },
    writes ? signs(m, kept) : null,
    h('div', { class: 'tiles' },
      writes && document.getElementById('compose') ? tile('recalled', t('talk.reply'), () => reply(m, close)) : null,
      alive && !m.burn_s ? tile('forward', t('talk.forward'), () => { close(); forwardDialog([m.id]); }) : null,
      writes && !m.burn_s && !m.location ? tile('files', t('talk.drawer.save'), () => { close(); saveDialog(m); }) : null,
      m.text ? tile('copy', t('talk.copy'), copying(asText(m, true), t('talk.copied'))) : null,
      writes && m.outgoing && m.type === 'text' && !m.acks ? tile('edit', t('talk.edit'), () => { close(); editDialog(m); }) : null,
      alive ? tile('star', t(m.starred ? 'talk.unstar' : 'talk.star'), pressed(kept.error, () => change(m, 'star', { starred: !m.starred }))) : null,
      tile('link', t('talk.link'), copying(new URL(messageLink(m), location.href).href, t('talk.link.copied'))),
      m.reply_to?.id && !m.reply_to.gone ? tile('up', t('talk.original'), () => { close(); location.hash = messageLink({ ...m, id: m.reply_to?.id ?? '' }); }) : null,
      canSelect() ? tile('select', t('talk.select.short'), () => { close(); select(m); }) : null,
      tile('bin', t('talk.delete'), () => { close(); deleteDialog([m.id]); })),
    m.file && (m.outgoing || !m.file.complete) ? kept.steer ??= steering(m) : null,
    kept.said,
    kept.error,
    m.reactions ? facts(m.reactions.map((r) => [sign(r.reaction), r.by.map(nameText).join(', ')])) : null,
    m.outgoing && m.acks ? answers(m, m.acks, kept, alive) : null);
}

/**
 * @param {Message} m
 * @param {Kept} kept
 */
function signs(m, kept) {
  const mine = m.reactions?.find((r) => r.by.some(isMe))?.reaction;
  const one = (/** @type {string} */ s, /** @type {string} */ label) => h('button', {
    type: 'button', class: s === mine ? 'button primary' : 'button', 'aria-pressed': String(s === mine), title: label, 'data-focus': label,
    onclick: pressed(kept.error, () => change(m, 'react', { reaction: s === mine ? '' : s })),
  }, sign(s), label === sign(s) ? null : h('span', { class: 'vh' }, label));
  return h('div', { class: 'signs', role: 'group', 'aria-label': t('talk.react') },
    Object.entries(SIGNS).map(([word, s]) => one(s, t(`talk.sign.${word}`))), mine && !Object.values(SIGNS).includes(mine) ? one(mine, sign(mine)) : null);
}

/**
 * @param {Message} m
 * @param {import('./calls.mjs').Ack[]} acks
 * @param {Kept} kept
 * @param {boolean} alive
 */
function answers(m, acks, kept, alive) {
  const missing = acks.filter((a) => !a.time).length;
  const outcome = kept.outcome ??= h('p', { role: 'status' });
  const tell = () => replace(outcome, kept.sent === undefined ? null : t('talk.ack.sent', { n: kept.sent }));
  const again = async () => {
    kept.sent = (await ask('POST', `/messages/${encodeURIComponent(m.id)}/again`, { once: kept.once })).messages.map(sent).length;
    tell();
  };
  return h('div', { id: 'acks' }, h('h3', t('talk.ack.count', { have: acks.length - missing, all: acks.length })),
    h('ul', { class: 'answers' }, acks.map((a) => h('li', icon(a.time ? 'delivered' : 'expiry'), name(a),
      h('span', { class: 'quiet' }, a.time ? fullTime(a.time) : t(a.outdated ? 'talk.ack.outdated' : 'talk.ack.none'))))),
    missing && alive ? key(t('talk.ack.again'), pressed(kept.error, again), { kind: 'primary', iconName: 'send', 'data-focus': 'again' }) : null, tell());
}

/**
 * @param {Message} m
 * @param {() => void} close
 */
function reply(m, close) {
  const d = draftFor(m.in);
  d.more = { ...d.more, reply_to: m.id };
  changed('drafts');
  close();
  document.getElementById('compose')?.focus();
}

/** @param {Message} m */
function editDialog(m) {
  const { body, close } = dialog(t('talk.edit'), { cls: 'sheet' });
  const input = h('textarea', { id: 'edit-text', class: 'compose-input', rows: 4, dir: 'auto', value: m.text });
  const error = h('p', { class: 'error', role: 'alert' });
  const save = async () => {
    await change(m, 'edit', { text: input.value });
    close();
  };
  replace(body, h('div', { class: 'field' }, h('label', { for: 'edit-text' }, t('talk.edit.what')), input), error,
    h('div', { class: 'actions' }, key(t('talk.edit.save'), pressed(error, save), { kind: 'primary' })));
  input.focus();
}
