// @ts-check
// The messages of an open conversation. The document holds a window of them, which
// moves as the reader scrolls; whatever comes or goes, what is being read stays put.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { messageIn } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import { conversationIn, extend, isOwn, listen, moveTo, on, state } from '../model.mjs';
import { foldAll } from '../ui/message.mjs';
import { announce, button, errorText, nameText } from '../ui/parts.mjs';
import { mark, readAll } from './calls.mjs';
import { entries } from './entries.mjs';
import { gestures } from './gestures.mjs';
import { enough, reading } from './seen.mjs';
import { selection } from './select.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */
/**
 * @typedef {object} Chat
 * @property {string} to
 * @property {() => string} name of the person or group
 * @property {() => string} empty what stands there without messages
 * @property {() => import('./entries.mjs').Change[]} changes
 * @property {boolean} watched it was opened before its first message, so the reader is at its end
 * @property {HTMLElement} [waiting] what is not at the node yet, to stand last
 */

const NEAR_END = 40; // px; nearer than this and new messages scroll the view
const AHEAD = 1200; // px; nearer than this to an end of the window and more is asked for
const NONE = { messages: [], more: false, newer: false, fresh: false, sight: '', turn: 0 };

export class Timeline {
  #chat;
  #id = ''; // of the conversation, which comes to exist with its first message
  #atEnd = true;
  #top = 0; // where the view was last
  #firstNew = '';
  #sought = '';
  #moves = 0; // that are on their way
  #loading = false;
  #left = false;
  /** @type {unknown} */
  #error = null;
  /** @type {HTMLElement[]} */
  #items = [];
  /** @type {HTMLElement[]} */
  #unread = [];
  #list = h('ol', { class: 'messages', id: 'messages' });
  #note = h('div', { class: 'chat-note', hidden: true });
  #edges = { before: h('div', { class: 'edge' }), after: h('div', { class: 'edge' }) };
  #down = h('button', { type: 'button', class: 'button jump new-below', id: 'to-end', hidden: true, onclick: () => this.#onward() });
  #upWords = h('span');
  #up = h('div', { class: 'jump new-above', id: 'unread-above', hidden: true },
    h('button', { type: 'button', class: 'button', onclick: () => this.jump({ around: 'unread' }) }, icon('up'), this.#upWords),
    h('button', { type: 'button', class: 'button', 'aria-label': t('talk.read_all'), title: t('talk.read_all'), onclick: () => readAll(this.#chat.to).catch((e) => announce(errorText(e))) }, icon('read')));
  #scroller;
  #reading;
  #stops;

  /** @param {Chat} chat */
  constructor(chat) {
    this.#chat = chat;
    this.#scroller = h('div', { class: 'scroller', tabindex: '0', role: 'region', 'aria-label': t('chat.messages', { name: chat.name() }) },
      this.#edges.before, this.#note, this.#list, this.#edges.after, chat.waiting);
    this.#scroller.addEventListener('scroll', () => { this.#track(); this.#look(); }, { passive: true });
    this.el = h('div', { class: 'chat-body' }, this.#scroller, this.#up, this.#down);
    this.el.addEventListener('pointerdown', () => {
      this.el.querySelector('.told')?.remove();
      this.#mark('');
    });
    this.selection = selection(this.#list, () => this.paint());
    gestures(this.#list);
    this.#reading = reading(this.#scroller, chat.to);
    const sizes = new ResizeObserver(() => { // a banner, the keyboard or a picture takes room, not the newest message
      if (this.#atEnd) this.#scrollTo(Infinity);
      else if (this.#scroller.clientHeight) this.#track(); // a view that grows can reach the end without a scroll event
      this.#look();
    });
    for (const el of [this.#scroller, this.#list, chat.waiting]) if (el) sizes.observe(el);
    const linked = () => this.#linked();
    addEventListener('hashchange', linked);
    this.#stops = [
      on('thread', () => this.paint()),
      on('conversations', () => { this.open(); this.#look(); }),
      on('connection', () => { this.#error = null; this.paint(); }),
      listen((type, m) => {
        if (type === 'message' && m.in === chat.to && !isOwn(m) && !m.muted) announce(t('chat.announce', { name: nameText(m.from) }));
      }),
      () => { sizes.disconnect(); removeEventListener('hashchange', linked); },
      this.#reading.leave, this.selection.leave, foldAll,
    ];
  }

  /** Shows the conversation as soon as there is one: at the message of the address, else at the first unread one, else at its end. */
  open() {
    if (this.#id) return;
    const row = conversationIn(this.#chat.to);
    this.#id = row?.id ?? '';
    if (row) {
      state.open = row.id;
      if (row.marked_unread) mark(row.in, { unread: false }).catch(() => {}); // the mark stays
      if (!this.#linked()) this.jump(row.unread && !this.#chat.watched ? { around: 'unread' } : {});
    }
    this.paint();
  }

  leave() {
    this.#left = true;
    this.#stops.forEach((stop) => stop());
    if (state.open === this.#id) state.open = null;
  }

  last() { return this.#thread().messages.at(-1)?.id ?? null; }

  /** Goes to the newest message, where nothing is new any more. */
  toEnd() {
    this.#firstNew = '';
    this.paint();
    if (this.#thread().newer) this.jump({});
    else this.#scrollTo(Infinity);
  }

  /**
   * Moves the view, see moveTo of the model.
   * @param {Record<string, string>} where
   */
  async jump(where) {
    this.#moves++;
    this.#error = null;
    const near = this.#thread().messages.some((m) => m.id === where.around) ? where.around : null;
    const at = await moveTo(this.#id, where).catch((e) => {
      this.#error = e;
      return near;
    });
    this.#moves--;
    if (this.#left) return;
    if (at !== null && where.around === 'unread') this.#firstNew = at;
    if (at !== null) this.#atEnd = at === '';
    this.#draw();
    if (at === '') this.#scrollTo(Infinity);
    else if (at !== null) this.#show(at, where.around !== 'unread');
    this.#look();
    if (where.around && /** @type {any} */ (this.#error)?.status === 404) {
      await this.jump({});
      this.#tell(t('talk.link.gone'));
    } else if (this.#error && at === null && where.around) this.#tell(errorText(this.#error));
  }

  /** Draws what has changed, and keeps the reader's place. */
  paint() {
    this.#track();
    const places = this.#atEnd ? [] : this.#inView().map((el) => ({ id: el.dataset.id, top: el.getBoundingClientRect().top }));
    this.#draw();
    if (this.#atEnd) this.#scrollTo(Infinity);
    for (const { id, top } of places) {
      const el = this.#items.find((x) => x.dataset.id === id);
      if (!el) continue;
      const moved = el.getBoundingClientRect().top - top;
      if (Math.abs(moved) >= 1) this.#scrollTo(this.#scroller.scrollTop + moved);
      break;
    }
    this.#top = this.#scroller.scrollTop;
    this.#look();
  }

  /** @returns {import('../model/state.mjs').Thread} */
  #thread() { return state.threads.get(this.#id) ?? NONE; }

  /** Follows an address that names a message, and takes that out of it: the same link works twice. */
  #linked() {
    const { conversation, id } = messageIn(location.hash);
    if (!id || conversation !== this.#id) return false;
    history.replaceState(history.state, '', `#/chats/c/${encodeURIComponent(conversation)}`);
    this.jump({ around: id });
    return true;
  }

  #draw() {
    const thread = this.#thread();
    const lines = entries(thread, this.#chat.changes(), this.#firstNew);
    reconcile(this.#list, lines, (/** @type {typeof lines[0]} */ e) => e.key, (/** @type {typeof lines[0]} */ e) => e.signature, (/** @type {typeof lines[0]} */ e) => e.make());
    this.#items = [];
    this.#unread = [];
    [.../** @type {HTMLCollectionOf<HTMLElement>} */ (this.#list.children)].forEach((el, i) => {
      const { m, follows, leads, caption } = lines[i];
      if (!m) return;
      el.classList.toggle('follows', follows === true);
      el.classList.toggle('caption', caption === true);
      el.classList.toggle('captioned', lines[i + 1]?.caption === true);
      el.classList.toggle('leads', leads === true);
      el.classList.toggle('sought', m.id === this.#sought);
      this.selection.dress(el, m);
      this.#items.push(el);
      if (m.unread) this.#unread.push(el);
    });
    this.#reading.watch(this.#unread);
    this.#edge('before', thread.more);
    this.#edge('after', thread.newer);
    const bare = this.#items.length === 0 && !thread.more && !thread.newer;
    const words = !bare ? '' : this.#error ? errorText(this.#error) : this.#id && !thread.fresh ? t('chats.loading') : this.#chat.empty();
    this.#note.hidden = !bare;
    if (this.#note.textContent !== words) replace(this.#note, h('p', { class: 'empty' }, words));
  }

  /**
   * What stands at an end of the window: that more comes, or why it does not.
   * @param {'before' | 'after'} side
   * @param {boolean} open
   */
  #edge(side, open) {
    const el = this.#edges[side];
    const words = !open ? '' : this.#error ? errorText(this.#error) : t('chats.loading');
    el.hidden = !open;
    if (el.dataset.words === words) return;
    el.dataset.words = words;
    replace(el, h('p', { class: 'quiet' }, words), this.#error ? button(t('talk.load_again'), () => { this.#error = null; this.paint(); }) : null);
  }

  /** @param {string} words */
  #tell(words) {
    const el = h('p', { class: 'notice jump told', role: 'status' }, words);
    this.el.querySelector('.told')?.remove();
    this.el.append(el);
    announce(words);
  }

  /** @param {number} top */
  #scrollTo(top) {
    this.#scroller.scrollTop = Math.min(top, this.#scroller.scrollHeight);
    this.#track();
  }

  /**
   * @param {string} id
   * @param {boolean} sought it is marked; else it is the first of several to read
   */
  #show(id, sought) {
    const el = this.#items.find((x) => x.dataset.id === id);
    if (!el) return;
    const [view, r] = [this.#scroller.getBoundingClientRect(), el.getBoundingClientRect()];
    const above = sought ? Math.max(8, (view.height - r.height) / 2) : Math.min(96, view.height / 4);
    this.#scrollTo(this.#scroller.scrollTop + r.top - view.top - above);
    this.#mark(sought ? id : '');
    if (sought) /** @type {HTMLElement | null} */ (el.querySelector('.bubble'))?.focus({ preventScroll: true });
  }

  /** @param {string} id */
  #mark(id) {
    this.#sought = id;
    for (const el of this.#items) el.classList.toggle('sought', el.dataset.id === id);
  }

  /** Only scrolling up leaves the end: what grows below the view does not. */
  #track() {
    const { scrollTop, scrollHeight, clientHeight } = this.#scroller;
    if (this.#thread().newer) this.#atEnd = false;
    else if (scrollHeight - scrollTop - clientHeight < NEAR_END) this.#atEnd = true;
    else if (scrollTop < this.#top) this.#atEnd = false;
    this.#top = scrollTop;
  }

  #inView() {
    const { top, bottom } = this.#scroller.getBoundingClientRect();
    return this.#items.slice(firstOf(this.#items, (r) => r.bottom > top), firstOf(this.#items, (r) => r.top >= bottom));
  }

  /** Does what follows from where the view is: the keys that lead on, and the next messages. */
  #look() {
    if (this.#left || this.#moves > 0) return;
    const thread = this.#thread();
    if (thread.fresh) thread.sight = this.#atEnd ? '' : this.#inView()[0]?.dataset.id ?? thread.sight;
    this.#keys(thread);
    const { scrollTop, scrollHeight, clientHeight } = this.#scroller;
    if (this.#loading || this.#error || !clientHeight) return;
    if (thread.newer && scrollHeight - scrollTop - clientHeight < AHEAD) this.#extend('after');
    else if (thread.more && scrollTop < AHEAD) this.#extend('before');
  }

  /** @param {'before' | 'after'} side */
  async #extend(side) {
    this.#loading = true;
    await extend(this.#id, side).catch((e) => { this.#error = e; });
    this.#loading = false;
    if (!this.#left) this.paint();
  }

  /** The unread messages of the window that begin below the view. */
  #below() {
    const view = this.#scroller.getBoundingClientRect();
    return this.#unread.slice(firstOf(this.#unread, (r) => r.top + enough(r, view) > view.bottom));
  }

  /** @param {import('../model/state.mjs').Thread} thread */
  #keys(thread) {
    const outside = Math.max(0, (conversationIn(this.#chat.to)?.unread ?? 0) - this.#unread.length);
    const view = this.#scroller.getBoundingClientRect();
    const above = firstOf(this.#unread, (r) => r.bottom - enough(r, view) >= view.top) + (thread.more ? outside : 0);
    const below = this.#below().length + (thread.newer ? outside : 0);
    this.#up.hidden = !this.#atEnd || above === 0;
    const upWords = this.#up.hidden ? '' : t('talk.unread_above', { n: above });
    if (this.#upWords.textContent !== upWords) replace(this.#upWords, upWords);
    this.#down.hidden = this.#atEnd;
    if (this.#down.dataset.n === String(below)) return; // what is made anew under a finger is not pressed
    this.#down.dataset.n = String(below);
    this.#down.classList.toggle('primary', below > 0);
    replace(this.#down, icon('down'), h('span', { class: below ? null : 'vh' }, below ? t('chat.new_below', { n: below }) : t('talk.to_end')));
  }

  /** The key below: to what has come while the reader was further up, else to the end. */
  #onward() {
    const [first] = this.#below();
    const reached = this.#unread[0] !== first || this.#inView().at(-1)?.nextElementSibling === first;
    if (first && !reached && !this.#thread().newer) this.#show(first.dataset.id ?? '', false);
    else this.toEnd();
  }
}

/**
 * The index of the first of elements, which stand one below the other, whose box is so.
 * @param {HTMLElement[]} elements
 * @param {(box: DOMRect) => boolean} so
 */
function firstOf(elements, so) {
  let [low, high] = [0, elements.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (so(elements[middle].getBoundingClientRect())) high = middle;
    else low = middle + 1;
  }
  return low;
}
