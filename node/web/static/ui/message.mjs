// One message in a conversation.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { personIn } from '../lib/conversation.mjs';
import { rich } from '../lib/rich.mjs';
import * as text from '../lib/text.mjs';
import { clock, day, fullTime, t, until } from '../lib/i18n.mjs';
import * as api from '../lib/api.mjs';
import { reportCard, stepLine } from '../report/card.mjs';
import { linkGrids, positionCard } from '../place/card.mjs';
import { ageNote, button, bytes, conferenceRows, details, errorText, expiryChip, fileHeld, isOwn, name, nameText, percent, percentText, precedenceChip, precedenceOf, progress, reasonText, ruled, standing, stateMark, stateWord, talk } from './parts.mjs';
import { callText } from './line.mjs';
import { compareKey } from './person.mjs';
import { slots } from './slots.mjs';
import { useAsMap } from './readplace.mjs';

const LONG_TEXT = 1500; // characters shown at first

const DAY_S = 86400;
const LATE_MS = 300000; // what took longer says when it came

const endsSoon = (m) => until(m.expires) <= DAY_S;
const late = (m) => !isOwn(m) && Date.parse(m.received) - Date.parse(m.sent) > LATE_MS;

/** What decides whether a message must be drawn again. */
export const signature = (m) => `${text.print(m)}${endsSoon(m)}${extras(m)}`;

const extras = (m) => m.type === 'file' && 'file' in slots;

/** Whether a message's last line tells something that the one of the next does not. */
export const remarkable = (m, next) => (isOwn(m) && stateWord(m) !== stateWord(next)) || late(m) !== late(next) || m.burn_s > 0 ||
  ((endsSoon(m) || endsSoon(next)) && !(Math.abs(until(m.expires) - until(next.expires)) < 60));

export function messageItem(m) {
  const own = isOwn(m);
  const p = precedenceOf(m);
  const who = own ? t('message.from_you', { time: fullTime(m.sent) }) : t('message.from', { name: nameText(m.from), time: fullTime(m.sent) });
  const bubble = h('article', { class: `bubble ${p.toLowerCase()}`, 'aria-label': who, tabindex: '-1', 'data-focus': 'bubble' },
    p === 'ROUTINE' ? null : h('div', { class: 'bubble-head' }, precedenceChip(p)),
    own || personIn(m.in) ? null : h('div', { class: 'bubble-head by' }, name(m.from, 'author'), standing(m.from)),
    ageNote(m), talk.above(m), h('div', { class: 'bubble-body' }, kept(m), talk.below(m),
      (m.state === 'failed' || fileHeld(m) || ['late_author', 'old_key', 'unverified', 'catching_up', 'sent_to_new_key'].includes(m.reason_code)) && reasonText(m) ? h('p', { class: 'reason' }, icon('warn'), h('bdi', reasonText(m))) : null,
      lastLine(m)));
  return h('li', { class: own ? 'message own' : 'message', 'data-id': m.id }, bubble);
}

const isoOrNull = (time) => (Number.isNaN(Date.parse(time)) ? null : new Date(time).toISOString());

/** The time, and of an own message the state: "read" on a received one would be taken for "they have read mine". */
function lastLine(m) {
  const written = m.began ?? m.sent;
  const sameDay = new Date(m.received).toDateString() === new Date(m.sent).toDateString();
  return h('footer', { class: 'meta' },
    late(m) ? h('span', { class: 'late' }, icon('carried'), t('talk.came', { time: sameDay ? clock(m.received) : `${day(m.received)}, ${clock(m.received)}` })) : null,
    endsSoon(m) && !m.overdue ? expiryChip(m) : null,
    h('button', { type: 'button', class: 'state-button', 'data-focus': 'state', onclick: () => details(m.id) },
      h('time', { datetime: isoOrNull(written), title: fullTime(written) }, clock(written)), isOwn(m) && personIn(m.in) !== m.from?.id ? stateMark(m, true) : null, h('span', { class: 'vh' }, t('details.title'))));
}

/** The content, taken from the bubble that this one replaces if it is the same: a voice note plays on, a selection stays. */
function kept(m) {
  const is = JSON.stringify([m.type, m.text, m.file, m.location, m.call, m.withheld, m.state === 'recalled', m.reason_code === 'expired_unread', requestState(m), extras(m)]);
  const old = document.querySelector(`#messages > [data-id="${CSS.escape(m.id)}"] .content`);
  if (old?.is === is) return old;
  const marks = ['screenshot', 'reduced', 'not_reduced'].filter((mark) => m.file?.[mark]).map((mark) => h('p', { class: 'quiet' }, t(`file.${mark}`)));
  return Object.assign(h('div', { class: 'content' }, content(m), marks, requestState(m) ? fileRequest(m) : null), { is });
}

function content(m) {
  if (m.reason_code === 'expired_unread') return h('p', { class: 'quiet' }, h('bdi', reasonText(m)));
  if (m.verify) return h('div', h('p', { class: 'text' }, t(`key.step.${m.verify}`)), isOwn(m) ? null : button(t('key.compare'), () => compareKey(m.from.id), { iconName: 'key', 'data-focus': 'verify' }));
  if (m.report) return reportCard(m);
  if (m.step) return stepLine(m, () => textContent(m));
  if (m.type === 'text' && (m.text || m.state !== 'recalled')) return textContent(m);
  if (m.type === 'file' && m.file) return slots.file && !m.file.no_inline ? slots.file(m, () => fileContent(m)) : fileContent(m);
  if (m.type === 'location' && m.location) return positionCard(m);
  if (m.type === 'call' && m.call) return callContent(m);
  if (m.withheld && m.state !== 'recalled') return h('p', { class: 'notice withheld' }, icon('lock'), h('span', ruled(m.type === 'location' ? 'policy.withheld_location' : 'policy.withheld_file', m.withheld)));
  if (m.state === 'recalled') return h('p', { class: 'quiet' }, t('message.recalled_text'));
  return h('p', { class: 'quiet' }, t('message.unknown', { type: text.label(m.type, 40) }));
}

function textContent(m) {
  const whole = text.plain(m.text);
  const el = h('p', { class: 'text', dir: 'auto' });
  if (whole.length <= LONG_TEXT * 1.2 || unfolded.has(m.id)) return linkGrids(replace(el, rich(whole)));
  const cut = whole.slice(0, LONG_TEXT).replace(/[\ud800-\udbff]$/, '');
  linkGrids(replace(el, rich(cut), '…'));
  const more = button(t('message.show_all', { n: whole.length - cut.length }), () => {
    unfolded.add(m.id);
    linkGrids(replace(el, rich(whole)));
    more.remove();
  }, { kind: 'quiet' });
  return [el, more];
}

// ---- files -----------------------------------------------------------------

function fileContent(m) {
  const f = m.file;
  const shown = text.label(f.name, 120);
  return h('div', { class: 'file' },
    h('div', { class: 'file-head' }, icon('files', 'file-icon'), h('div', h('bdi', { class: 'file-name' }, shown), h('span', { class: 'file-size' }, bytes(Number(f.size))))),
    f.complete ? fileActions(m, shown) : null,
    f.complete || (requestState(m) && !f.have) ? null : fileProgress(f, shown));
}

/** The reason code of a picture that waits for a request or for the answer to one, or else ''. */
const requestState = (m) => (['file_on_request', 'file_requested'].includes(m.reason_code) ? m.reason_code : '');

function fileRequest(m) {
  const words = h('p', { class: 'quiet', role: 'status' }, h('bdi', reasonText(m)));
  if (isOwn(m) || m.reason_code !== 'file_on_request') return words;
  const request = () => api.requestFile(m.id).catch((cause) => replace(words, errorText(cause))); // an event redraws the message
  return [words, h('div', { class: 'file-actions' }, button(t('file.request'), request, { iconName: 'download', 'data-focus': 'request' }))];
}

function fileProgress(f, shown) {
  const have = Number(f.have) || 0;
  const total = Number(f.total) || 0;
  const n = percent(have, total);
  return [
    h('div', { class: 'file-bar' }, progress(have, total, t('file.progress', { n, name: shown })), h('span', percentText(n))),
    h('p', { class: 'quiet' }, have === 0 ? t('file.waiting') : t('file.partial', { done: bytes(have), total: bytes(total) })),
  ];
}

function fileActions(m, shown) {
  return h('div', { class: 'file-actions' }, useAsMap(m),
    h('a', { class: 'button quiet', href: api.fileURL(m.id), download: text.fileName(m.file.name), 'data-focus': 'download', 'aria-label': t('file.download_name', { name: shown }) }, icon('download'), h('span', t('file.download'))));
}

// What the user has unfolded stays so when a message is drawn again for a new
// state, and is folded when the conversation is left.
const unfolded = new Set(); // message ids of long texts

/** Folds everything. */
export const foldAll = () => unfolded.clear();

// ---- calls -----------------------------------------------------------------

function callContent(m) {
  const el = h('p', { class: 'call-log' }, icon('call'), h('span', callText(m)));
  if (m.call.conference) conferenceRows().then((c) => c.row(el, m), () => {});
  return el;
}
