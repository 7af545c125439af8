// @ts-check
// The parts of a message's bubble above and below its content: quote, mention, reactions, status
// chips and acknowledgements.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { unmarked } from '../lib/markup.mjs';
import * as text from '../lib/text.mjs';
import { number, span, t, until } from '../lib/i18n.mjs';
import { state } from '../model.mjs';
import { aged, button, name, nameText } from '../ui/parts.mjs';
import { isUnseen, levelOf } from '../alerts/pending.mjs';
import { rowOfMessage } from '../report/list.mjs';
import { followingReports } from '../report/state.mjs';
import { unopened } from '../alerts/unopened.mjs';
import { links } from '../rules/links.mjs';
import { change, pressed } from './calls.mjs';
import { radioQuestion } from './radio.mjs';

/** @typedef {import('./calls.mjs').Message} Message */

/** @param {import('./calls.mjs').Person} p */
export const isMe = (p) => p.id === /** @type {{id?: string}} */ (state.me ?? {}).id;

/**
 * Renders the quote in a reply. The quoted text disappears when the original expires.
 * @param {import('./calls.mjs').Quote} q
 */
export function quote(q) {
  const words = () => {
    if (q.gone || until(q.expires) <= 0) return t('talk.quote.text');
    return text.snippet(unmarked(q.text ?? ''), 200) || t(`talk.quote.${['file', 'location', 'call'].includes(q.type ?? '') ? q.type : 'text'}`);
  };
  const quotedText = aged(q.expires, words);
  quotedText.removeAttribute('title');
  return h('blockquote', { class: 'quote reply' }, q.from ? name(q.from, 'author') : null, h('bdi', quotedText));
}

/**
 * Makes a tap on a quote jump to the original. Keyboard users have a link in the details dialog.
 * @param {HTMLElement} el
 * @param {Message} m
 */
function linkToOriginal(el, { conversation, reply_to: q }) {
  const id = q?.gone ? '' : q?.id;
  if (!id) return el;
  el.addEventListener('click', (e) => {
    e.stopPropagation();
    location.hash = messageLink({ conversation, id });
  });
  return el;
}

/** @param {Message} m */
export const above = (m) => [
  m.mentions?.some(isMe) ? h('p', { class: 'said' }, h('span', { class: 'chip mention' }, t('talk.mentioned'))) : null,
  m.reply_to && !('step' in m) ? linkToOriginal(quote(m.reply_to), m) : null,
];

/** A report is taken instead of being acknowledged, unless it burns. @param {Message} m */
const isReport = (m) => 'report' in m && !m.burn_s;

/** @param {Message} m */
export function below(m) {
  const chips = [
    ...(m.reactions ?? []).map((r) => h('span', { class: r.by.some(isMe) ? 'chip reaction mine' : 'chip reaction', title: r.by.map(nameText).join(', ') },
      h('bdi', sign(r.reaction)), r.by.length > 1 ? ` ×${number(r.by.length)}` : null)),
    m.edited ? h('span', { class: 'chip' }, t(m.edit_pending ? 'talk.edit_pending' : 'talk.edited')) : null,
    m.burn_s ? h('span', { class: 'chip burns' }, icon('eye'), `${t('compose.burn')}: ${span(m.burn_s)}`) : null,
    m.starred ? h('span', { class: 'chip' }, icon('star'), t('talk.starred')) : null,
    levelOf(m) && isUnseen(m) && (!m.acks || isReport(m)) ? h('span', { class: 'chip tap-hint' }, icon('eye'), t('talk.tap')) : null,
  ].filter(Boolean);
  return [links(m), chips.length ? h('p', { class: 'said' }, chips) : null, isReport(m) ? reportAcknowledgement(m) : acknowledgement(m), unopened(m), radioQuestion(m)];
}

/**
 * Returns a reaction's text for display.
 * @param {string} reaction
 */
export const sign = (reaction) => text.plain(reaction);

/**
 * Shows the acknowledgements that a report has, because users of earlier releases cannot take it.
 * A recipient is asked for one only if they cannot take it either.
 * @param {Message} m
 */
function reportAcknowledgement(m) {
  if (m.acks?.some((a) => a.time)) return acknowledgement(m);
  const request = m.outgoing ? null : acknowledgement(m);
  if (!request) return null;
  const el = h('div');
  return followingReports(el, () => {
    const row = rowOfMessage(m.id);
    const asked = row?.state === 'info' || (row?.state === 'open' && !row.next?.length);
    if (!asked) request.remove();
    else if (!request.parentNode) el.append(request);
    el.hidden = !asked;
  });
}

/** @param {Message} m */
function acknowledgement(m) {
  if (!m.acks?.length) return null;
  const have = m.acks.filter((a) => a.time).length;
  const done = have === m.acks.length;
  if (m.outgoing || done) {
    return h('p', { class: done ? 'acks done' : 'acks' }, icon(done ? 'delivered' : 'expiry'),
      h('span', m.outgoing ? t('talk.ack.count', { have, all: m.acks.length }) : t('talk.ack.given')));
  }
  if (m.state === 'expired') return null;
  const error = h('p', { class: 'error', role: 'alert' });
  return h('div', { class: 'ask' }, h('p', { class: 'acks' }, t(m.again ? 'talk.ack.asked_again' : 'talk.ack.asked')),
    button(t('talk.ack.give'), pressed(error, () => change(m, 'acknowledge')), /** @type {object} */ ({ kind: 'primary', iconName: 'delivered', 'data-focus': 'ack' })), error);
}
