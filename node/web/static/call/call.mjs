// Calls: what rings, what is said to the node about it, and the bar that stands
// in for screen.mjs. Loaded when the first call comes or goes out.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { withPerson } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import * as api from '../lib/api.mjs';
import { touched } from '../lib/idle.mjs';
import { changed, on, state } from '../model.mjs';
import { announce, button, errorText, nameText, screenModules, styles } from '../ui/parts.mjs';
import { jobReporter } from '../voice/job.mjs';
import { Microphone } from '../voice/microphone.mjs';
import * as keys from './keys.mjs';
import { CallMedia, missing } from './media.mjs';
import { memoKey } from './memo.mjs';
import { CallScreen } from './screen.mjs';
import { key } from './signs.mjs';

await screenModules(); // they bring the words

export const prepare = () => styles('call-styles', new URL('./call.css', import.meta.url).pathname);

const NOTE_MS = 8000; // how long the outcome of a call is shown
const TICK_MS = 1000;
const RING_MS = 50000; // a little longer than the node lets it ring

/**
 * The call this window takes part in, null when there is none:
 * {id, call, outgoing, peer, pair, raw, random, microphone, track, media, screen, code, since, note},
 * and of one that came in commit and peerRandom as they were when it rang. Later
 * ones are not taken: a node that stands between the two could choose them so
 * that both read the same digits.
 */
let own = null;
let note = null; // {text} of a call that is over
let noteTimer = 0;
let bar = null; // the element of the frame that is shown
let painted = '';
const reportJob = jobReporter('call');

const OVER = ['ended', 'declined', 'missed', 'cancelled', 'failed'];
const isOver = (c) => OVER.includes(c?.state);

/** Shows calls in el from now on. */
export function show(el) {
  bar = el;
  painted = '';
  paint();
}

on(['calls', 'session'], () => {
  if (!state.me && own) finish(null);
  for (const c of state.calls ?? []) take(c);
  paint();
});
setInterval(() => {
  if (own?.call && own.call.state !== 'accepted' && Date.now() - own.began > RING_MS) finish(t('call.over.missed', { name: nameText(own.peer) })); // the news of it was lost
  if (!own?.since) return;
  touched(); // the node would lock the page, and end the call with it
  paint();
}, TICK_MS);
addEventListener('pagehide', () => { if (own && !isOver(own.call)) api.callStep(`/${own.id}/end`, {}, true); });

/** Calls a user. */
export async function start(peer) {
  if (own) return;
  if (cannot()) return;
  note = null;
  own = { peer, outgoing: true, began: Date.now() };
  expand();
  await guarded(async (mine) => {
    await setUp(mine);
    const id = keys.newCall();
    Object.assign(mine, { bytes: id, id: keys.callText(id), random: keys.newRandom() });
    const commit = await keys.commit(id, mine.raw);
    const c = await api.callStep('', { in: withPerson(peer.id), id: mine.id, commit: keys.toText(commit), random: keys.toText(mine.random) });
    if (own === mine) heard(c);
    else end(mine.id);
  });
}

/** Takes a call that rings. */
async function accept(c) {
  if (own || cannot()) return;
  own = { peer: c.with, outgoing: false, began: Date.now(), id: c.id, bytes: keys.callBytes(c.id), call: c, commit: keys.fromText(c.commit), peerRandom: keys.fromText(c.peer_random ?? '') };
  expand();
  await guarded(async (mine) => {
    await setUp(mine);
    mine.random = mine.peerRandom.length > 0 ? keys.newRandom() : new Uint8Array(0); // a page of an earlier version mixes none in
    heard(await api.callStep(`/${mine.id}/answer`, { key: keys.toText(mine.raw), random: keys.toText(mine.random) }));
  });
}

async function setUp(mine) {
  mine.microphone = new Microphone(() => {
    mine.track = mine.microphone.track ?? mine.track;
    mine.media?.replace(mine.track);
    paint();
  });
  await mine.microphone.open(); // rejects if the call is given up meanwhile
  Object.assign(mine, await keys.makeKey());
}

/** Runs a step of the own call; when it fails the call is over and the bar says why. */
async function guarded(step) {
  const mine = own;
  try {
    await step(mine);
  } catch (e) {
    if (own !== mine) return;
    const words = e?.name === 'NotAllowedError' || e?.name === 'NotFoundError' ? t('call.no_microphone') : e?.code === 'wrong_state' ? t('call.gone') : errorText(e);
    if (mine.id && mine.call && !isOver(mine.call)) end(mine.id, 'lost');
    finish(words, ['no_link', 'no_airtime', 'elsewhere'].includes(e?.code));
  }
}

/** Says why no call can be made here, if none can. */
function cannot() {
  const why = missing();
  if (why) say(t(`call.${why}`));
  return why;
}

const end = (id, reason) => api.callStep(`/${id}/end`, reason ? { reason } : {}).catch(() => {}); // it ends by its own time

/** Takes what the node says of a call: an answer, or an event by way of the model. */
function heard(c) {
  if (c?.id) take(c);
  paint();
}

function take(c) {
  if (!own || c.id !== own.id) return;
  const before = own.call;
  if (isOver(before)) return;
  own.call = c;
  if (isOver(c)) {
    finish(outcome(c), c.reason === 'no_link');
    return;
  }
  if (c.state === 'accepted' && c.peer_key && !own.agreeing) {
    own.agreeing = true;
    guarded(agree);
  }
}

/** Both keys are known: agree, and let media begin. */
async function agree(mine) {
  const peerKey = keys.fromText(mine.call.peer_key);
  const [caller, callee] = mine.outgoing ? [mine.raw, peerKey] : [peerKey, mine.raw];
  mine.peerRandom ??= keys.fromText(mine.call.peer_random ?? ''); // before the own key is shown
  const randoms = mine.outgoing ? [mine.random, mine.peerRandom] : [mine.peerRandom, mine.random];
  if (mine.outgoing) {
    await api.callStep(`/${mine.id}/key`, { key: keys.toText(mine.raw) });
  } else if (!keys.same(await keys.commit(mine.bytes, peerKey), mine.commit)) {
    await end(mine.id, 'keys');
    finish(t('call.keys'));
    return;
  }
  const { bases, code } = await keys.agree(mine.pair, mine.bytes, caller, callee, peerKey, randoms.every((r) => r.length > 0) ? randoms : []);
  if (own !== mine) return;
  mine.code = code;
  const [me, other] = mine.outgoing ? [keys.CALLER, keys.CALLEE] : [keys.CALLEE, keys.CALLER];
  mine.media = new CallMedia(mine.track, { own: bases[Number(me)], ownKID: me, other: bases[Number(other)], otherKID: other },
    async (sdp) => (await api.callStep(`/${mine.id}/media`, { sdp })).sdp, (event) => happened(mine, event));
  paint();
  await mine.media.start();
}

function happened(mine, event) {
  if (own !== mine) return;
  if (event === 'connected') mine.since ??= Date.now();
  if (event !== 'rebuilt' || mine.since) mine.stage = event; // until the first connection, why there is none is said
  if (event === 'unsealed' || event === 'failed' || event === 'old') {
    end(mine.id, 'lost');
    finish(event === 'failed' ? lostWords() : t(`call.${event}`));
  }
  if (event === 'over') finish(t('call.over.ended'));
  paint();
}

/** The own call is over; words say how, if there is anything to say. With memo one is offered in its place. */
function finish(words, memo) {
  const peer = memo && own?.peer.id;
  own?.media?.close();
  own?.microphone?.close();
  own?.screen?.close();
  own = null;
  if (words) say(words, peer);
  paint();
}

function say(words, peer) {
  note = { words, peer };
  announce(words);
  clearTimeout(noteTimer);
  if (!peer) noteTimer = setTimeout(() => { note = null; paint(); }, NOTE_MS);
  paint();
}

function outcome(c) {
  const name = nameText(c.with);
  if (c.reason === 'busy') return t('call.busy', { name });
  if (c.reason === 'no_link') return t('error.no_link');
  if (c.reason === 'policy') return t('call.policy');
  if (c.state === 'failed') return lostWords();
  return t(c.outgoing || c.state === 'ended' ? `call.over.${c.state}` : 'call.over.ended', { name });
}

/** Why no media came, or that it broke off. */
const lostWords = () => t(why() ?? 'call.failed');
const why = () => (own?.stage === 'blocked' || own?.stage === 'alone' ? `call.${own.stage}` : null);

function hangUp() {
  const { id, call, media } = own ?? {};
  if (own) own.media = null;
  media?.silence();
  finish(null);
  if (id && !isOver(call)) end(id).finally(() => media?.close()); // who is gone before it is said looks lost
  else media?.close();
}

function expand() {
  own.screen = new CallScreen(own.peer, paint);
  paint();
}

// ---- the bar -----------------------------------------------------------------

/** Calls that ring here and are not the own one. */
const ringing = () => (state.calls ?? []).filter((c) => !c.outgoing && c.state === 'ringing' && c.id !== own?.id);

function clock(since) {
  const s = Math.max(0, Math.floor((Date.now() - since) / 1000));
  return `${Math.floor(s / 60)}:${String(s % 60).padStart(2, '0')}`;
}

/** What is shown: the own call, else one that rings, else how the last one went. */
function paint() {
  reportJob(!own ? 'ended' : own.microphone?.lost ? 'lost' : 'running');
  if (!bar) return;
  const rings = own ? null : ringing()[0];
  const kind = own ? 'own' : rings ? 'ringing' : note ? 'note' : '';
  bar.hidden = kind === '';
  bar.dataset.state = own ? own.call?.state ?? 'calling' : kind;
  bar.className = `call-bar ${kind}`;
  const signature = JSON.stringify([kind, own && [own.id, own.call?.state, away(), own.stage, own.code, own.media?.muted, own.microphone?.lost, own.screen?.open], rings?.id, note?.words]);
  if (signature !== painted) {
    painted = signature;
    const focus = bar.contains(document.activeElement) ? document.activeElement.dataset.focus : null;
    replace(bar, own ? ownBar() : rings ? ringBar(rings) : note ? noteBar() : null);
    if (focus) bar.querySelector(`[data-focus="${CSS.escape(focus)}"]`)?.focus();
    if (own?.screen?.open) own.screen.paint({ status: stageWords(), trouble: troubled(), code: own.code, keys: ownKeys() });
    if (rings) announce(t('call.incoming', { name: nameText(rings.with) }));
  }
  for (const time of document.querySelectorAll('.call-time')) time.textContent = own?.since ? clock(own.since) : '';
}

function ringBar(c) {
  return [
    h('p', { class: 'call-words' }, icon('call'), h('span', t('call.incoming', { name: nameText(c.with) }))),
    h('div', { class: 'call-actions' },
      button(t('call.accept'), () => accept(c), { kind: 'primary', iconName: 'call', id: 'call-accept', 'data-focus': 'accept' }),
      button(t('call.decline'), () => { end(c.id); }, { id: 'call-decline', 'data-focus': 'decline' }))];
}

const away = () => own.call?.away === true || own.media?.cut === true;

const troubled = () => Boolean(own.microphone?.lost || why() || own.stage === 'rebuilt' || (own.since && away()));

function stageWords() {
  const name = nameText(own.peer);
  if (own.microphone?.lost) return t('call.microphone_lost');
  if (own.call?.state !== 'accepted') return t(own.outgoing ? `call.${own.call?.state ?? 'calling'}` : 'call.connecting', { name });
  if (why()) return t(why());
  if (own.stage === 'rebuilt') return t('call.again');
  if (own.since && away()) return t('call.away');
  return own.since ? t('call.with', { name }) : t('call.connecting', { name });
}

function ownKeys() {
  const muted = own.media?.muted === true;
  return [
    own.microphone?.lost ? key(t('error.try_again'), () => own?.microphone.reopen(), { sign: 'microphone_off', id: 'call-microphone', 'data-focus': 'mute' })
      : key(t(muted ? 'call.unmute' : 'call.mute'), () => { own?.media?.mute(!muted); paint(); }, { sign: muted ? 'microphone_off' : 'microphone', id: 'call-mute', disabled: !own.media, 'aria-pressed': String(muted), 'data-focus': 'mute' }),
    key(t(own.call?.state === 'accepted' ? 'call.hang_up' : 'call.cancel'), hangUp, { kind: 'danger', sign: 'leave', id: 'call-end', 'data-focus': 'end' })];
}

function ownBar() {
  return [
    h('button', { type: 'button', class: 'call-words', id: 'call-show', 'data-focus': 'show', onclick: expand }, icon('call'), h('span', stageWords()), h('span', { class: 'call-time' }), icon('fit')),
    own.screen?.open ? null : h('div', { class: 'call-actions' }, ownKeys())];
}

function noteBar() {
  return [h('p', { class: 'call-words' }, icon('call'), h('span', note.words)),
    h('div', { class: 'call-actions' }, note.peer ? memoKey(note.peer, () => { note = null; paint(); }) : null, button(t('close'), () => { note = null; paint(); }, { kind: 'quiet' }))];
}

/** How the own call's media is, null without a call: for tests and the curious. */
export const report = () => (own ? { state: own.call?.state ?? '', stage: own.stage ?? '', code: own.code ?? '', ...own.media?.report() } : null);

changed('calls'); // what was known before this module was loaded
