// @ts-check
// Adds three features to the composer: replying to a message, suggestions for @mentions, and
// requesting acknowledgement.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { personIn } from '../lib/conversation.mjs';
import { changed, draftFor, on, state } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { button, iconButton, nameText } from '../ui/parts.mjs';
import { answered } from './answered.mjs';
import { isMe, quote } from './bubble.mjs';

const MAX_SUGGESTIONS = 4;

/** Whether a message still has content that can be replied to, forwarded or saved. */
export const hasContent = (/** @type {import('./calls.mjs').Message} */ m) => Boolean(m.text || m.file || (m.location && !m.location.live));

export const canReply = (/** @type {import('./calls.mjs').Message} */ m) => hasContent(m) && state.open === m.conversation && document.querySelector('.composer:not([hidden])') !== null;

/** Quotes a message in the composer. @param {import('./calls.mjs').Message} m */
export function reply(m) {
  const draft = draftFor(m.in);
  draft.more = { ...draft.more, reply_to: m.id };
  changed('drafts');
  document.getElementById('compose')?.focus();
}

/**
 * Adds the features to a composer. Returns a cleanup function.
 * @param {{to: string, input: HTMLTextAreaElement, chips: HTMLElement, options: HTMLElement}} composer
 * @param {() => import('./calls.mjs').Person[]} members returns the room's members
 */
export function compose(composer, members) {
  const updateDraft = (/** @type {object} */ more) => {
    const draft = draftFor(composer.to);
    draft.more = { ...draft.more, ...more };
    changed('drafts');
  };
  const ackBox = h('input', { type: 'checkbox', id: 'compose-ask', onchange: () => updateDraft({ ask_ack: ackBox.checked || undefined }) });
  const ackLabel = h('label', { class: 'compose-ask' }, ackBox, h('span', t('talk.ack.ask')));
  const bar = h('div', { class: 'compose-reply', id: 'compose-reply' });
  const names = h('div', { class: 'compose-names', id: 'compose-names', role: 'group', 'aria-label': t('talk.mention'), hidden: true });
  composer.options.after(ackLabel, bar, names);
  const original = answered(() => paint());
  let shown = '';
  const paint = () => {
    const { reply_to: id, ask_ack: ackRequested } = draftFor(composer.to).more ?? {};
    const m = original.get(id);
    const q = id && (m ? { from: m.from, text: m.text ?? preview(m).replace(/[\u2066-\u2069]/g, ''), expires: m.expires } : { gone: true });
    ackBox.checked = Boolean(ackRequested);
    bar.hidden = !id;
    names.hidden ||= composer.input.value === '';
    const signature = JSON.stringify(q) ?? '';
    if (shown === signature) return;
    shown = signature;
    replace(bar, q && [quote(q), iconButton('close', t('talk.reply.cancel'), () => { updateDraft({ reply_to: undefined }); composer.input.focus(); })]);
  };
  if (!personIn(composer.to)) composer.input.addEventListener('input', () => suggest(composer.input, names, members()));
  paint();
  const unsubscribe = on(['drafts', 'thread'], paint);
  return () => { unsubscribe(); original.leave(); };
}

/**
 * Suggests the members whose names start with the text typed after an @.
 * @param {HTMLTextAreaElement} input
 * @param {HTMLElement} names
 * @param {import('./calls.mjs').Person[]} members
 */
function suggest(input, names, members) {
  const end = input.selectionStart;
  const typed = /(?:^|[^\p{L}\p{N}])@([^@\n]*)$/u.exec(input.value.slice(Math.max(0, end - 80), end))?.[1];
  const found = typed === undefined ? [] : members.filter((p) => !isMe(p) && p.name?.toLowerCase().startsWith(typed.toLowerCase()));
  names.hidden = found.length === 0;
  replace(names, found.slice(0, MAX_SUGGESTIONS).map((p) => button(`@${nameText(p)}`, () => {
    input.setRangeText(`${p.name} `, end - (typed ?? '').length, end, 'end');
    input.dispatchEvent(new Event('input'));
    input.focus();
  })));
}
