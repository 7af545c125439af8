// @ts-check
// What the details of a message offer, and who has said what about it.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { newKey } from '../lib/api.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { changed, draftFor, dropMessage, soon } from '../model.mjs';
import { announce, button, dialog, facts, name, nameText } from '../ui/parts.mjs';
import { isMe, sign } from './bubble.mjs';
import { ask, change, pressed } from './calls.mjs';

/** @typedef {import('./calls.mjs').Message} Message */
/** @typedef {{error: HTMLElement, once: string, sent?: number}} Kept what outlasts a painting of the details */

// No emoji: a device may have no font for them, and red light leaves little of them.
const SIGNS = { yes: '+1', no: '-1', done: '✓', question: '?', important: '!' };

/** @type {(label: string, press: (e: Event) => unknown, more: object) => HTMLElement} */
const key = button;

/**
 * @param {Message} m
 * @param {{talk?: Kept}} view of the details
 * @param {() => void} close closes them
 */
export function actions(m, view, close) {
  const kept = view.talk ??= { error: h('p', { class: 'error', role: 'alert' }), once: newKey() };
  const alive = Boolean(m.text || m.file || m.location && !m.location.live);
  const writes = alive && !document.querySelector('.composer[hidden]');
  return h('section', { class: 'talk' },
    writes ? signs(m, kept) : null,
    h('div', { class: 'actions' },
      writes && document.getElementById('compose') ? key(t('talk.reply'), () => reply(m, close), { 'data-focus': 'reply' }) : null,
      writes && m.outgoing && m.type === 'text' && !m.acks ? key(t('talk.edit'), () => { close(); editDialog(m); }, { 'data-focus': 'edit' }) : null,
      alive ? key(t(m.starred ? 'talk.unstar' : 'talk.star'), pressed(kept.error, () => change(m, 'star', { starred: !m.starred })), { 'data-focus': 'star' }) : null,
      key(t('talk.delete'), () => { close(); deleteDialog(m); }, { 'data-focus': 'delete' })),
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
    type: 'button', class: s === mine ? 'button primary' : 'button', 'aria-pressed': String(s === mine), 'aria-label': label, title: label, 'data-focus': label,
    onclick: pressed(kept.error, () => change(m, 'react', { reaction: s === mine ? '' : s })),
  }, sign(s));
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
  const outcome = h('p', { role: 'status' });
  const tell = () => replace(outcome, kept.sent === undefined ? null : t('talk.ack.sent', { n: kept.sent }));
  const again = async () => {
    kept.sent = (await ask('POST', `/messages/${encodeURIComponent(m.id)}/again`, { once: kept.once })).messages.length;
    soon('conversations');
    changed('thread'); // the details may have been painted anew meanwhile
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

/** @param {Message} m */
function deleteDialog(m) {
  const { body, close } = dialog(t('talk.delete'), { cls: 'sheet' });
  const error = h('p', { class: 'error', role: 'alert' });
  const remove = async () => {
    await ask('DELETE', `/messages/${encodeURIComponent(m.id)}`).catch((e) => {
      throw e.code === 'wrong_state' ? { status: e.status, message: t('talk.delete.underway') } : e;
    });
    dropMessage(m.id);
    close();
    announce(t('talk.delete.done'));
  };
  replace(body, h('p', t('talk.delete.what')), error,
    h('div', { class: 'actions' }, key(t('talk.delete.yes'), pressed(error, remove), { kind: 'danger' }), key(t('details.keep'), close, {})));
}
