// An open conversation: its head, its messages (talk/timeline.mjs), and the composer below them.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { currentLanguage, t } from '../lib/i18n.mjs';
import { isRoom, personIn } from '../lib/conversation.mjs';
import * as model from '../model.mjs';
import { state } from '../model.mjs';
import { announce, button, callModules, conferenceRows, iconButton, nameText, nameWarning, roomModules, standing, talkModules } from './parts.mjs';
import { compareKey, keyNotice } from './person.mjs';
import { count, face, title } from './chats.mjs';
import { composer } from './composer.mjs';

/**
 * Builds the view of the conversation to (see lib/conversation.mjs), which may come
 * to exist with the first message. Returns {el, leave, focus, lastMessage}.
 */
export function chatView(to) {
  const view = { to, watched: state.conversations !== null && !model.conversationIn(to) };
  build(view);
  const stop = [model.on(['conversations', 'users', 'calls', 'session'], () => paintHead(view)), view.composer.leave];
  view.leave = () => {
    view.left = true;
    stop.forEach((f) => f());
  };
  paintHead(view);
  if (isRoom(to)) followRoom(view, stop);
  showMessages(view, stop);
  return view;
}

/** A browser remembers some modules that did not load. Where the node is back and they still fail, the key loads the page anew. */
async function showMessages(view, stop, pressed = false) {
  const talk = await talkModules().catch(() => null);
  if (view.left || view.timeline) return;
  if (!talk) {
    if (pressed && state.connection === 'live') location.reload();
    if (!view.waits) stop.push(view.waits = model.on('connection', () => state.connection === 'live' && showMessages(view, stop)));
    replace(view.body, h('div', { class: 'empty-state' }, h('p', { class: 'error', role: 'alert' }, t('error.unreachable')), button(t('details.retry'), () => showMessages(view, stop, true))));
    return;
  }
  const name = () => nameText(person(view));
  view.timeline = new talk.Timeline({
    to: view.to, name, watched: view.watched, waiting: view.composer.waiting,
    empty: () => (isSelf(view) ? t('chats.notes_what') : view.room?.default?.public ? t('room.public') : view.room?.default?.in_the_clear ? t('room.clear') : view.el.querySelector('#compose-gateway') ? t('rules.gateway') : t('chat.empty', { name: name() })),
    changes: () => (view.room ? view.rooms.lines(view.room) : []),
  });
  view.body.replaceWith(view.timeline.el);
  view.el.append(view.timeline.selection.bar);
  const sharing = talk.sharingStrip(view.to);
  view.top.append(sharing.el);
  stop.push(sharing.leave, talk.followKeyboard(view.el));
  view.timeline.open();
  stop.push(() => view.timeline.leave(), talk.compose(view.composer, () => view.room?.members ?? []), talk.rules.equip(view.composer));
}

/** Keeps members, changes and the right to write true. Without its modules a room is a plain conversation. */
async function followRoom(view, stop) {
  view.rooms = await roomModules().catch(() => null);
  if (view.left || !view.rooms) return;
  stop.push(view.rooms.follow(view.to, (room) => {
    const silence = view.rooms.silence(room);
    view.room = room;
    view.rooms.warn(room, view.composer.el);
    view.members?.(room);
    view.composer.el.hidden = silence !== '';
    view.silence.hidden = silence === '';
    replace(view.silence, silence);
    paintHead(view);
    view.timeline?.paint();
  }));
}

/** Calls somebody; the modules of calls are fetched with the first one. */
const call = async (p) => {
  const calls = await callModules();
  calls.show(document.getElementById('call'));
  await calls.start(p);
};

const known = (view) => (state.users ?? []).find((u) => u.id === personIn(view.to));
/** The other person, or a group, which has a name only. */
const person = (view) => model.conversationIn(view.to)?.with ?? known(view) ?? { id: personIn(view.to) };
const isSelf = (view) => personIn(view.to) === state.me?.id;

function build(view) {
  view.head = h('header', { class: 'chat-head' });
  view.top = h('div', view.head);
  view.back = h('a', { class: 'icon-button back', href: '#/chats' });
  view.body = h('div', { class: 'chat-body' });
  view.composer = composer(view.to, () => person(view), () => view.timeline?.toEnd());
  view.silence = h('p', { class: 'notice', id: 'chat-silence', role: 'status', hidden: true });
  view.el = h('section', { class: 'chat', id: 'chat', 'data-peer': personIn(view.to) }, view.top, view.body, view.composer.el, view.silence);
  view.composer.dropOn(view.el);
  view.focus = () => view.composer.focus();
  view.lastMessage = () => view.timeline?.last() ?? null;
}

/** The way back tells what waits in the other conversations: on a phone nothing else does. */
function paintBack(view) {
  const here = model.conversationIn(view.to);
  const n = model.unread() - (here ? model.loud(here) : 0);
  if (view.others === n) return;
  view.others = n;
  replace(view.back, icon('back'), h('span', { class: 'vh' }, t('chat.back')), n ? count(n, 'badge') : null);
}

function paintHead(view) {
  paintBack(view);
  const p = person(view);
  const sig = JSON.stringify([p, known(view), state.calls !== null, currentLanguage(), Boolean(view.room)]);
  if (view.headSignature === sig) return;
  view.headSignature = sig;
  const noKeys = known(view)?.has_keys === false;
  replace(view.head,
    h('div', { class: 'chat-title' },
      view.back, face({ in: view.to, with: p }), h('div', { class: 'chat-who' }, h('h1', h('bdi', { class: 'name' }, title({ in: view.to, with: p }))), standing(p, true),
        iconButton('down_small', t('chat.marks'), () => talkModules().then((talk) => talk.menuDialog(view.to, p), () => announce(t('error.unreachable'))), { id: 'chat-marks' })),
      view.room ? iconButton('people', t('chat.members'), () => { view.members = view.rooms.membersDialog(view.room); }, { id: 'room-open', class: 'icon-button end' }) : null,
      state.calls && (view.room || (known(view) && !isSelf(view))) ? iconButton(view.room ? 'call' : 'camera', t('call.many'), () => conferenceRows().then((c) => c.choose(view.to)), { id: 'conference-start', class: view.room ? 'icon-button end' : 'icon-button end roomy' }) : null,
      state.calls && known(view) && !known(view).self ? iconButton('call', t('call.start', { name: nameText(p) }), () => call(p), { id: 'call-start', 'data-focus': 'call', class: 'icon-button end' }) : null,
      known(view)?.fingerprint && !isSelf(view) ? iconButton(known(view).verified ? 'shield' : 'key', t('key.title', { name: nameText(p) }), () => compareKey(p.id), { class: known(view).verified ? 'icon-button set end' : 'icon-button end' }) : null),
    nameWarning(p), keyNotice(known(view)),
    noKeys ? h('p', { class: 'notice' }, icon('waiting-for-keys'), h('span', t('chat.no_keys', { name: nameText(p) }))) : null);
}
