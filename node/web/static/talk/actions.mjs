// @ts-check
// What the details of a message offer, and who has said what about it.
import { h, replace } from '../lib/dom.mjs';
import { newKey } from '../lib/api.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { sent } from '../model.mjs';
import { button, facts, name, nameText } from '../ui/parts.mjs';
import { sign } from './bubble.mjs';
import { ask, change, pressed } from './calls.mjs';
import { hasContent } from './compose.mjs';
import { copy } from './copy.mjs';
import { saveDialog } from './drawer.mjs';
import { icon } from './icons.mjs';
import { messageMenu } from './messagemenu.mjs';
import { steering } from './steer.mjs';

/** @typedef {import('./calls.mjs').Message} Message */
/** @typedef {{error: HTMLElement, said: HTMLElement, once: string, outcome?: HTMLElement, sent?: number, steer?: HTMLElement}} Kept what outlasts a painting of the details */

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
  const alive = hasContent(m);
  const writes = alive && !document.querySelector('.composer[hidden]');
  const copying = (/** @type {string} */ text, /** @type {string} */ done) => async () => replace(kept.said, await copy(text) ? done : t('talk.copy_failed'));
  return h('section', { class: 'talk' },
    h('div', { class: 'tiles' },
      writes && !m.burn_s && !m.location ? tile('files', t('talk.drawer.save'), () => { close(); saveDialog(m); }) : null,
      alive ? tile('star', t(m.starred ? 'talk.unstar' : 'talk.star'), pressed(kept.error, () => change(m, 'star', { starred: !m.starred }))) : null,
      tile('link', t('talk.link'), copying(new URL(messageLink(m), location.href).href, t('talk.link.copied'))),
      m.reply_to?.id && !m.reply_to.gone ? tile('up', t('talk.original'), () => { close(); location.hash = messageLink({ ...m, id: m.reply_to?.id ?? '' }); }) : null,
      tile('more', t('talk.actions'), () => { close(); messageMenu(m); })),
    m.file && (m.outgoing || !m.file.complete) ? kept.steer ??= steering(m) : null,
    kept.said,
    kept.error,
    m.reactions ? facts(m.reactions.map((r) => [sign(r.reaction), r.by.map(nameText).join(', ')])) : null,
    m.outgoing && m.acks ? answers(m, m.acks, kept, alive) : null);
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
