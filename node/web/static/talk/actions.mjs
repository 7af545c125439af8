// @ts-check
// The actions in a message's details dialog, and the list of its reactions and acknowledgements.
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
/** @typedef {{error: HTMLElement, said: HTMLElement, once: string, outcome?: HTMLElement, sent?: number, steer?: HTMLElement}} Kept state that survives a repaint of the details */

/** @type {(label: string, press: (e: Event) => unknown, more: object) => HTMLElement} */
const typedButton = button;

/** @type {(picture: string, label: string, press: (e: Event) => unknown) => HTMLElement} */
const tile = (iconName, label, onclick) => h('button', { type: 'button', class: 'select-key', 'data-focus': iconName, onclick }, icon(iconName), h('span', label));

/**
 * @param {Message} m
 * @param {{talk?: Kept}} view the details dialog's state
 * @param {() => void} close closes the details dialog
 */
export function actions(m, view, close) {
  view.talk ??= { error: h('p', { class: 'error', role: 'alert' }), said: h('p', { class: 'quiet', role: 'status' }), once: newKey() };
  const kept = view.talk;
  const hasBody = hasContent(m);
  const mayWrite = hasBody && !document.querySelector('.composer[hidden]');
  const copyHandler = (/** @type {string} */ text, /** @type {string} */ done) => async () => replace(kept.said, await copy(text) ? done : t('talk.copy_failed'));
  return h('section', { class: 'talk' },
    h('div', { class: 'tiles' },
      mayWrite && !m.burn_s && !m.location ? tile('files', t('talk.drawer.save'), () => { close(); saveDialog(m); }) : null,
      hasBody ? tile('star', t(m.starred ? 'talk.unstar' : 'talk.star'), pressed(kept.error, () => change(m, 'star', { starred: !m.starred }))) : null,
      tile('link', t('talk.link'), copyHandler(new URL(messageLink(m), location.href).href, t('talk.link.copied'))),
      m.reply_to?.id && !m.reply_to.gone ? tile('up', t('talk.original'), () => { close(); location.hash = messageLink({ ...m, id: m.reply_to?.id ?? '' }); }) : null,
      tile('more', t('talk.actions'), () => { close(); messageMenu(m); })),
    m.file && (m.outgoing || !m.file.complete) ? kept.steer ??= steering(m) : null,
    kept.said,
    kept.error,
    m.reactions ? facts(m.reactions.map((r) => [sign(r.reaction), r.by.map(nameText).join(', ')])) : null,
    m.outgoing && m.acks ? acknowledgements(m, m.acks, kept, hasBody) : null);
}

/**
 * @param {Message} m
 * @param {import('./calls.mjs').Ack[]} acks
 * @param {Kept} kept
 * @param {boolean} hasBody
 */
function acknowledgements(m, acks, kept, hasBody) {
  const missing = acks.filter((a) => !a.time).length;
  kept.outcome ??= h('p', { role: 'status' });
  const { outcome } = kept;
  const showOutcome = () => replace(outcome, kept.sent === undefined ? null : t('talk.ack.sent', { n: kept.sent }));
  const askAgain = async () => {
    kept.sent = (await ask('POST', `/messages/${encodeURIComponent(m.id)}/again`, { once: kept.once })).messages.map(sent).length;
    showOutcome();
  };
  return h('div', { id: 'acks' }, h('h3', t('talk.ack.count', { have: acks.length - missing, all: acks.length })),
    h('ul', { class: 'answers' }, acks.map((a) => h('li', icon(a.time ? 'delivered' : 'expiry'), name(a),
      h('span', { class: 'quiet' }, a.time ? fullTime(a.time) : t(a.outdated ? 'talk.ack.outdated' : 'talk.ack.none'))))),
    missing && hasBody ? typedButton(t('talk.ack.again'), pressed(kept.error, askAgain), { kind: 'primary', iconName: 'send', 'data-focus': 'again' }) : null, showOutcome());
}
