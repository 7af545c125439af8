// @ts-check
// What the composer gets: the message that is answered, names after an @, and asking for acknowledgement.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { personIn } from '../lib/conversation.mjs';
import { changed, draftFor, on, state } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { button, iconButton, nameText } from '../ui/parts.mjs';
import { answered } from './answered.mjs';
import { isMe, quote } from './bubble.mjs';

const MOST_NAMES = 4;

/** Whether a message still has content to answer, forward or save. */
export const hasContent = (/** @type {import('./calls.mjs').Message} */ m) => Boolean(m.text || m.file || (m.location && !m.location.live));

export const canReply = (/** @type {import('./calls.mjs').Message} */ m) => hasContent(m) && state.open === m.conversation && document.querySelector('.composer:not([hidden])') !== null;

/** Quotes a message in the composer. @param {import('./calls.mjs').Message} m */
export function reply(m) {
  const d = draftFor(m.in);
  d.more = { ...d.more, reply_to: m.id };
  changed('drafts');
  document.getElementById('compose')?.focus();
}

/**
 * Adds these to a composer. Returns what ends that.
 * @param {{to: string, input: HTMLTextAreaElement, chips: HTMLElement, options: HTMLElement}} c
 * @param {() => import('./calls.mjs').Person[]} members of a room
 */
export function compose(c, members) {
  const set = (/** @type {object} */ more) => {
    const d = draftFor(c.to);
    d.more = { ...d.more, ...more };
    changed('drafts');
  };
  const box = h('input', { type: 'checkbox', id: 'compose-ask', onchange: () => set({ ask_ack: box.checked || undefined }) });
  const ask = h('label', { class: 'compose-ask' }, box, h('span', t('talk.ack.ask')));
  const bar = h('div', { class: 'compose-reply', id: 'compose-reply' });
  const names = h('div', { class: 'compose-names', id: 'compose-names', role: 'group', 'aria-label': t('talk.mention'), hidden: true });
  c.options.after(ask, bar, names);
  const original = answered(() => paint());
  let shown = '';
  const paint = () => {
    const { reply_to: id, ask_ack: asks } = draftFor(c.to).more ?? {};
    const m = original.get(id);
    const q = id && (m ? { from: m.from, text: m.text ?? preview(m).replace(/[\u2066-\u2069]/g, ''), expires: m.expires } : { gone: true });
    box.checked = Boolean(asks);
    bar.hidden = !id;
    names.hidden ||= c.input.value === '';
    if (shown === (shown = JSON.stringify(q) ?? '')) return;
    replace(bar, q && [quote(q), iconButton('close', t('talk.reply.cancel'), () => { set({ reply_to: undefined }); c.input.focus(); })]);
  };
  if (!personIn(c.to)) c.input.addEventListener('input', () => suggest(c.input, names, members()));
  paint();
  const off = on(['drafts', 'thread'], paint);
  return () => { off(); original.leave(); };
}

/**
 * Offers the members whose names begin as what is being typed after an @.
 * @param {HTMLTextAreaElement} input
 * @param {HTMLElement} names
 * @param {import('./calls.mjs').Person[]} members
 */
function suggest(input, names, members) {
  const end = input.selectionStart;
  const typed = /(?:^|[^\p{L}\p{N}])@([^@\n]*)$/u.exec(input.value.slice(Math.max(0, end - 80), end))?.[1];
  const found = typed === undefined ? [] : members.filter((p) => !isMe(p) && p.name?.toLowerCase().startsWith(typed.toLowerCase()));
  names.hidden = found.length === 0;
  replace(names, found.slice(0, MOST_NAMES).map((p) => button(`@${nameText(p)}`, () => {
    input.setRangeText(`${p.name} `, end - (typed ?? '').length, end, 'end');
    input.dispatchEvent(new Event('input'));
    input.focus();
  })));
}
