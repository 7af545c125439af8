// The list of conversations, with a search over conversations and people.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom, withPerson } from '../lib/conversation.mjs';
import * as text from '../lib/text.mjs';
import { now, shortTime, t } from '../lib/i18n.mjs';
import { loud, on, state } from '../model.mjs';
import { preview } from './line.mjs';
import { announce, badgeText, emptyState, hasTwin, iconButton, isOwn, linkButton, nameText, onDemand, precedenceOf, shortID, stateMark, talkModules, tone } from './parts.mjs';
import { slots } from './slots.mjs';

const STEP = 50; // rows that are drawn at once; scrolling brings the next
const AHEAD = 800; // px
const announcements = onDemand('../credentials/announcements.mjs');

/** Builds the list pane. Returns {el, search, leave} where search is its input. */
export function chatList() {
  const search = h('input', { type: 'search', id: 'search', class: 'search-input', placeholder: t('chats.search_all'), 'aria-label': t('chats.search_all'), autocomplete: 'off', spellcheck: 'false', maxlength: 100 });
  const view = { search, list: h('ul', { class: 'rows', id: 'chat-list' }), note: h('div', { hidden: true }), losses: h('p', { class: 'notice', id: 'losses', hidden: true }), shown: STEP, hits: null };
  view.news = h('div', { id: 'announcements', hidden: true });
  const offer = h('div');
  const scroller = h('div', { class: 'rows list-body' }, view.news, view.losses, view.list, view.note, offer);
  const el = h('section', { class: 'list-pane', 'aria-label': t('chats.title') },
    h('header', { class: 'pane-head' }, h('h1', t('chats.title')), iconButton('star', t('chats.marked'), marked, { id: 'marked' }), iconButton('plus', t('chats.new'), newChat, { id: 'new-chat' }),
      h('div', { class: 'search' }, icon('search'), search)), scroller);
  const update = () => {
    view.shown = STEP;
    paint(view);
    findMessages(view, scroller);
  };
  search.addEventListener('input', update);
  search.addEventListener('keydown', (e) => searchKey(e, search, scroller, update));
  scroller.addEventListener('scroll', () => {
    if (view.list.childElementCount < view.shown || scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight > AHEAD) return;
    view.shown += STEP;
    paint(view);
  }, { passive: true });
  const off = on(['conversations', 'users', 'session', 'route', 'drafts', 'waiting', 'archive', 'slots'], () => paint(view));
  const forget = on('forgotten', () => { search.value = ''; update(); });
  const paintOffer = () => {
    const next = slots.offer?.();
    if (next?.id !== offer.firstChild?.id) replace(offer, next); // a button made anew loses a press
  };
  const offers = on('offers', paintOffer);
  paint(view);
  paintOffer();
  return { el, search, leave: () => { off(); forget(); offers(); view.hits?.leave(); } };
}

/** Shows the messages that have the words below the chats that have them in their names. */
async function findMessages(view, scroller) {
  if (!view.hits) {
    const talk = view.search.value && await talkModules().catch(() => null);
    if (!talk) return;
    view.hits ??= talk.hits('');
    scroller.append(view.hits.el);
  }
  view.hits.find(view.search.value);
}

const newChat = () => talkModules().then((talk) => talk.newChatDialog(), () => announce(t('error.unreachable')));

const marked = () => talkModules().then((talk) => talk.markedDialog(), () => announce(t('error.unreachable')));

function searchKey(e, search, list, update) {
  if (e.key === 'Escape' && search.value) {
    e.stopPropagation();
    search.value = '';
    update();
  } else if (e.key === 'ArrowDown' || e.key === 'Enter') {
    const first = list.querySelector('a:not(.notice a)');
    if (!first) return;
    e.preventDefault();
    if (e.key === 'Enter') first.click();
    else first.focus();
  }
}

const { fold } = text;

function paint({ search, list, note, losses, news, shown }) {
  if (state.announcements.length || !news.hidden) announcements().then((m) => m.paint(news), () => {}); // the next paint tries again
  losses.textContent = (state.archive?.refused ?? []).filter((r) => ['unsent', 'incomplete', 'refetching'].includes(r.code)).map((r) => t(`archive.${r.code}`, { n: r.count, name: text.label(r.from?.[0]?.name, 64) })).join(' ');
  losses.hidden = !losses.textContent;
  const wanted = fold(search.value.trim());
  const all = state.conversations ?? [];
  const named = (c) => fold(title(c)).includes(wanted) || fold(c.with?.name).includes(wanted);
  const here = location.hash.split('/').slice(0, 4).join('/');
  const talked = new Set(all.map((c) => c.with?.id));
  const people = (state.users ?? []).filter((u) => !talked.has(u.id)).map((u) => ({ in: withPerson(u.id), with: u }));
  const begun = (c) => state.unsent.has(c.in) || draft(c, here); // the node knows nothing of a first message that is not sent
  const listed = (c) => !onlyTracked(c) || begun(c) || here === hrefOf(c);
  const items = (wanted ? [...all, ...people].filter(named) : [...people.filter(begun), ...all.filter(listed)]).slice(0, shown);
  const today = new Date(now()).toDateString();
  reconcile(list, items, (c) => c.in, (c) => `${text.print(c)}${here === hrefOf(c)}${today}${c.last?.report && preview(c.last)}${hasTwin(c.with)}${state.unsent.get(c.in)}${draft(c, here)}`, (c) => (c.id || begun(c) ? conversationRow(c, here) : personRow(c, here)));
  note.hidden = items.length > 0;
  if (!items.length) replace(note, nothing(wanted, search.value));
}

/** Whether a direct chat holds nothing but the position that a TAK client sends to everybody. */
const onlyTracked = (c) => !isRoom(c.in) && Boolean(c.last?.location?.live && c.last.location.callsign) && !c.unread && !c.pinned;

/** What was typed to a conversation and not sent; the open one shows it itself. */
const draft = (c, here) => (here === hrefOf(c) || here === `#/chats/u/${c.with?.id}` ? '' : text.label(state.drafts.get(c.in)?.text?.trim(), 120));

function nothing(wanted, typed) {
  if (state.conversations === null) return h('p', { class: 'empty' }, t('chats.loading'));
  if (wanted) return h('p', { class: 'empty' }, t('chats.found_none', { what: text.label(typed, 40) }));
  return emptyState('chats', t('chats.empty_title'), t('chats.empty'), linkButton(t('nav.people'), '#/people', { kind: 'primary', iconName: 'people' }));
}

const hrefOf = (c) => (c.id ? `#/chats/c/${encodeURIComponent(c.id)}` : `#/chats/u/${encodeURIComponent(c.with.id)}`);

const typeIcon = (m) => (m?.type === 'file' ? icon('files') : m?.type === 'location' ? icon('position') : m?.type === 'call' ? icon('call') : null);

function conversationRow(c, here) {
  const href = hrefOf(c);
  const typed = draft(c, here);
  return h('li', h('a', { class: loud(c) ? 'row unread' : 'row', href, 'data-focus': 'row', 'aria-current': href === here ? 'page' : null },
    face(c),
    h('span', { class: 'row-main' },
      h('span', { class: 'row-top' }, h('bdi', { class: 'row-name' }, title(c)), hasTwin(c.with) ? h('code', { class: 'row-id' }, shortID(c.with.id)) : null, h('span', { class: 'row-time' }, c.last ? shortTime(c.last.began ?? c.last.sent) : '')),
      h('span', { class: 'row-bottom' },
        typed && !c.unread ? [h('span', { class: 'mark wait draft' }, t('chats.draft')), h('bdi', { class: 'row-text' }, typed)] : [typed ? h('span', { class: 'mark wait draft' }, t('chats.draft')) : null, lastLine(c)],
        unsent(c), ['pinned', 'muted'].map((mark) => c[mark] && [icon(mark), h('span', { class: 'vh' }, t(`chats.${mark}`))]),
        c.unread ? count(c.unread, loud(c) ? 'badge' : 'quiet') : null,
        !c.unread && c.marked_unread ? h('span', { class: 'badge' }, h('span', { class: 'vh' }, t('chats.marked_unread'))) : null))));
}

/** What has not reached the node is in no message of the row. */
function unsent(c) {
  const n = state.unsent.get(c.in);
  return n ? h('span', { class: 'mark wait unsent' }, icon('up'), t('chats.unsent', { n })) : null;
}

function lastLine(c) {
  const m = c.last;
  if (!m) return h('span', { class: 'row-text' }, t('chats.no_messages'));
  if (m.location?.live) return [typeIcon(m), h('span', { class: 'row-text' }, t('position.title'))];
  const p = precedenceOf(m);
  const mine = isOwn(m) && !isNotes(c);
  return [
    p === 'ROUTINE' ? null : h('span', { class: `row-precedence ${p.toLowerCase()}` }, icon(p), h('span', { class: 'vh' }, t(`precedence.${p}`))),
    typeIcon(m), h('bdi', { class: 'row-text' }, mine ? t('chats.you', { text: preview(m) }) : [isRoom(c.in) ? [h('bdi', nameText(m.from)), ': '] : null, preview(m)]), mine ? stateMark(m, true) : null,
  ];
}

/** A number of unread messages. */
export const count = (n, cls) => h('span', { class: `${cls} count` }, h('span', { 'aria-hidden': 'true' }, badgeText(n)), h('span', { class: 'vh' }, t('nav.unread', { n })));

function personRow(c, here) {
  const href = hrefOf(c);
  return h('li', h('a', { class: 'row', href, 'data-focus': 'row', 'aria-current': href === here ? 'page' : null },
    face(c),
    h('span', { class: 'row-main' },
      h('span', { class: 'row-top' }, h('bdi', { class: 'row-name' }, title(c)), hasTwin(c.with) ? h('code', { class: 'row-id' }, shortID(c.with.id)) : null),
      h('span', { class: 'row-bottom' }, h('span', { class: 'row-text' }, isNotes(c) ? t('chats.notes_what') : t('people.write', { name: title(c) }))))));
}

const isNotes = (c) => c.in === withPerson(state.me?.id);

/** What a conversation, {in, with}, is called. */
export const title = (c) => (isNotes(c) ? t('chats.notes') : nameText(c.with));

/** Its picture. Notes have one that no person can have, whatever their name. */
export const face = (c) => (isNotes(c) ? h('span', { class: 'avatar' }, icon('files')) : isRoom(c.in) ? roomAvatar() : avatar(c.with));

/** What stands for a group, so that none passes for a person of its name. */
export const roomAvatar = () => h('span', { class: 'avatar' }, icon('people'), h('span', { class: 'vh' }, t('chats.group')));

/** The first letters of a name in a square; the eye finds a row by it. */
export function avatar(person) {
  const words = nameText(person).replace(/‹U\+[0-9A-F]+›/g, '').split(/[\s._-]+/).filter(Boolean);
  const letters = words.slice(0, 2).map((w) => [...w][0]).join('') || '?';
  return h('span', { class: `avatar ${tone(person?.id)}`, 'aria-hidden': 'true' }, letters.toLocaleUpperCase());
}
