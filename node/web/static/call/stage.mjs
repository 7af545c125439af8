// @ts-check
// The conference view (Stage): a tile for each participant, with the call controls below. It is a
// dialog over the page. Closing it leaves the conference running in the call bar. A Seat is this
// page's participation in the conference.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { conversationIn, state } from '../model.mjs';
import { announce, dialog, errorText, iconButton, nameText, tone } from '../ui/parts.mjs';
import { glyph, key } from './signs.mjs';

/**
 * @typedef {import('./seat.mjs').Seat} Seat
 * @typedef {import('./seat.mjs').Person} Person
 * @typedef {import('./connection.mjs').Source} Source
 * @typedef {{person: Person, source: Source, video?: HTMLMediaElement}} Tile
 */

const speakers = (/** @type {Seat} */ seat) => [...seat.people.values()].filter((p) => p.speaks);

/** @param {Seat} seat */
export function titleOf(seat) {
  const m = seat.invitation;
  return isRoom(m.in) || speakers(seat).length <= 2 ? nameText(conversationIn(m.in)?.with ?? m.from) : t('conf.title');
}

/**
 * Returns the status line: the current problem, or else the number of participants.
 * @param {Seat} seat
 */
export function statusOf(seat) {
  if (seat.microphone.lost) return t('call.microphone_lost');
  const stage = seat.connection?.stage ?? 'connecting';
  if (stage !== 'connected') return t(stage === 'connecting' ? 'conf.connecting' : `call.${stage}`);
  const n = speakers(seat).length;
  if (seat.invitation.call.broadcast) return n === 0 ? t('conf.nobody_speaks') : t('conf.listeners', { n: seat.listeners });
  return n <= 1 ? t('conf.alone') : t('conf.people', { n });
}

/**
 * Returns the mute button.
 * @param {Seat} seat @param {string} id @param {(wanted: boolean) => void} onToggle
 */
export function microphoneKey(seat, id, onToggle) {
  const off = seat.muted || !seat.connection?.tracks.microphone;
  return key(t(off ? 'conf.unmute' : 'call.mute'), () => onToggle(off), { sign: off ? 'microphone_off' : 'microphone', kind: off ? 'off' : '', id, disabled: seat.self?.hushed === true });
}

export class Stage {
  open = true;
  #status = h('p', { class: 'conf-status', id: 'conference-status', role: 'status' });
  #notice = h('p', { class: 'notice', id: 'conference-notice', role: 'status', hidden: true });
  #tiles = h('ul', { class: 'conf-tiles', id: 'conference-people', tabindex: '0', 'aria-label': t('nav.people') });
  #controls = h('div', { class: 'conf-keys' });
  #selfVideo = h('video', { class: 'mirror', autoplay: true, playsinline: true });
  #deviceError = '';
  #painted = '';
  /** @type {Set<number>} */
  #raisedHands = new Set();
  /** @type {{paint?: () => void, close: () => void} | null} */
  #sheet = null;
  #seat;
  #dialog;

  /** @param {Seat} seat @param {() => void} onClose */
  constructor(seat, onClose) {
    this.#seat = seat;
    this.#selfVideo.muted = true;
    this.#dialog = dialog(titleOf(seat), { cls: 'conf-stage', onclose: () => { this.open = false; onClose(); } });
    const close = this.#dialog.el.querySelector('.close');
    close.replaceWith(iconButton('shield', t('conf.code'), () => this.#showVerificationCode(), { id: 'conference-code' }),
      iconButton('down_small', t('conf.fold'), () => this.close(), { id: 'conference-fold', class: 'icon-button close' }));
    this.#dialog.el.querySelector('h2').after(this.#status);
    replace(this.#dialog.body, this.#notice, this.#tiles, this.#controls);
    this.#tiles.focus({ focusVisible: false });
    this.paint();
  }

  close() {
    this.#sheet?.close();
    this.#dialog.close();
  }

  /**
   * Turns a source on or off, and shows a notice if the browser refuses.
   * @param {Source} source
   * @param {boolean} on
   * @param {boolean} [muted] open the microphone but keep it muted
   */
  async use(source, on, muted = false) {
    this.#deviceError = '';
    const using = this.#seat.use(source, on);
    if (muted) this.#seat.use(source, false);
    await using.catch((e) => {
      if (source !== 'screen' || e.name !== 'NotAllowedError') this.#deviceError = t(source === 'microphone' ? 'call.no_microphone' : `conf.no_${source}`);
    });
    this.paint();
  }

  async #switchCamera() {
    this.#deviceError = await this.#seat.switchCamera().then(() => '', () => t('conf.no_camera'));
    this.paint();
  }

  paint() {
    const seat = this.#seat;
    if (!this.open || seat.over) return;
    setText(this.#dialog.el.querySelector('h2'), titleOf(seat));
    setText(this.#status, statusOf(seat));
    this.#status.classList.toggle('lost', seat.microphone.lost);
    const notice = this.#deviceError || noticeOf(seat);
    setText(this.#notice, notice);
    this.#notice.hidden = notice === '';
    this.#paintTiles();
    this.#paintControls();
    this.#sheet?.paint?.();
  }

  #paintTiles() {
    const seat = this.#seat;
    const tiles = speakers(seat).flatMap((person) => {
      const own = person.seat === seat.number;
      const video = (/** @type {Source} */ source) => (own ? undefined : seat.connection?.picture(person.seat, source));
      /** @type {Tile[]} */
      const out = [{ person, source: 'camera', video: own ? this.#selfView() : person.camera ? video('camera') : undefined }];
      if (person.screen && video('screen')) out.push({ person, source: 'screen', video: video('screen') });
      return out;
    });
    const rank = (/** @type {Tile} */ x) => (x.source === 'screen' ? 0 : x.person.seat === seat.number ? 4 : x.video ? 1 : x.person.hand ? 2 : 3);
    tiles.sort((a, b) => rank(a) - rank(b) || a.person.name.localeCompare(b.person.name));
    const undecryptable = seat.connection?.report.closed ?? [];
    const slot = (/** @type {Tile} */ x) => x.video && seat.connection?.pictures.findIndex((p) => p.el === x.video);
    reconcile(this.#tiles, tiles, (/** @type {Tile} */ x) => `${x.person.seat} ${x.source}`,
      (/** @type {Tile} */ x) => JSON.stringify([x.person, slot(x), undecryptable.includes(x.person.seat), seat.self?.moderator, seat.cameras.length > 1]), (/** @type {Tile} */ x) => this.#tile(x, undecryptable.includes(x.person.seat)));
    this.#tiles.className = `conf-tiles ${tiles[0]?.source === 'screen' ? 'shared' : `of-${[1, 2, 4, 9].find((n) => tiles.length <= n) ?? 'many'}`}`;
    const speaking = [...seat.connection?.speaking() ?? [], seat.connection?.audible ? seat.number : -1];
    for (const [i, x] of tiles.entries()) {
      this.#tiles.children[i].classList.toggle('speaking', x.source === 'camera' && speaking.includes(x.person.seat));
      if (x.video?.paused) x.video.play().catch(() => {});
    }
    const hands = speakers(seat).filter((p) => p.hand);
    for (const p of hands) if (!this.#raisedHands.has(p.seat)) announce(t('conf.raised', { name: nameText(p) }));
    this.#raisedHands = new Set(hands.map((p) => p.seat));
  }

  /** Returns the local camera's video element, if the camera is on. A front camera is mirrored. */
  #selfView() {
    const track = this.#seat.connection?.tracks.camera;
    if (track !== this.#selfVideo.srcObject?.getTracks()[0]) this.#selfVideo.srcObject = track ? new MediaStream([track]) : null;
    this.#selfVideo.classList.toggle('mirror', track?.getSettings().facingMode !== 'environment');
    return track ? this.#selfVideo : undefined;
  }

  /** @param {Tile} tile @param {boolean} undecryptable the participant's frames cannot be decrypted */
  #tile({ person: p, source, video }, undecryptable) {
    const seat = this.#seat;
    const own = p.seat === seat.number;
    const name = own ? t('conf.you') : nameText(p);
    const problemKey = p.away ? 'conf.away' : undecryptable ? 'conf.no_key' : p.hushed ? 'conf.hushed' : own && p.screen ? 'conf.sharing' : '';
    const initials = nameText(p).split(/\s+/).slice(0, 2).map((/** @type {string} */ w) => [...w][0] ?? '').join('').toUpperCase();
    return h('li', { class: `conf-tile ${source}${video ? ' pictured' : ''}`, 'data-peer': p.id },
      video ?? h('span', { class: `avatar ${tone(p.id)}`, 'aria-hidden': 'true' }, initials),
      source === 'camera' && p.hand ? h('span', { class: 'conf-hand' }, glyph('hand', t('conf.hand'))) : null,
      h('p', { class: 'conf-name' },
        source === 'screen' ? glyph('screen', t('conf.screen')) : p.muted || p.hushed ? glyph('microphone_off', t('conf.muted')) : glyph('voice'),
        h('bdi', name), problemKey && source === 'camera' ? h('span', { class: 'conf-trouble' }, t(problemKey)) : null),
      own && video && seat.cameras.length > 1 ? h('button', { type: 'button', class: 'icon-button', id: 'conference-flip', 'data-focus': 'flip', title: t('conf.switch_camera'), onclick: () => this.#switchCamera() }, glyph('flip', t('conf.switch_camera'))) : null,
      source === 'screen' && document.fullscreenEnabled ? iconButton('fit', t('conf.large'), () => video?.requestFullscreen().catch(() => {}), { 'data-focus': 'large' }) : null,
      source === 'camera' && seat.self?.moderator && (!own || p.hushed) ? iconButton('more', t('conf.moderate', { name }), () => this.#moderate(p), { 'data-focus': 'moderate' }) : null);
  }

  #paintControls() {
    const seat = this.#seat;
    const tracks = seat.connection?.tracks ?? {};
    const mayInvite = !isRoom(seat.invitation.in) && seat.invitation.from.id === state.me?.id;
    const signature = JSON.stringify([seat.speaks, seat.muted, seat.hand, seat.noVideo, seat.self?.hushed, Object.entries(tracks).map(([k, v]) => v && k)]);
    if (signature === this.#painted) return;
    this.#painted = signature;
    const focus = this.#controls.contains(document.activeElement) ? document.activeElement?.id : '';
    /** @type {(source: 'camera' | 'screen', sign: string) => HTMLElement} */
    const toggle = (source, sign) => key(t(`conf.${source}`), () => this.use(source, !tracks[source]), { sign, id: `conference-${source}`, 'aria-pressed': String(Boolean(tracks[source])) });
    replace(this.#controls, seat.speaks ? [
      microphoneKey(seat, 'conference-mute', (wanted) => this.use('microphone', wanted)),
      seat.noVideo ? null : toggle('camera', tracks.camera ? 'camera' : 'camera_off'),
      seat.noVideo || !('getDisplayMedia' in navigator.mediaDevices) ? null : toggle('screen', 'screen'),
      key(t('conf.hand'), () => seat.raise(!seat.hand), { sign: 'hand', id: 'conference-hand', 'aria-pressed': String(seat.hand) }),
      mayInvite ? key(t('conf.invite'), () => this.#invite(), { sign: 'invite', id: 'conference-invite' }) : null] : null,
    key(t('conf.leave'), () => this.#leave(), { sign: 'leave', kind: 'danger', id: 'conference-leave' }));
    if (focus) document.getElementById(focus)?.focus();
  }

  /**
   * Opens a dialog over the stage. The returned function `act` wraps a click handler, so that the
   * dialog closes if the handler succeeds and shows the error if it fails.
   * @param {string} title
   */
  #openSheet(title) {
    const sheet = dialog(title, { cls: 'sheet', onclose: () => { if (this.#sheet === sheet) this.#sheet = null; } });
    const error = h('p', { class: 'error', role: 'alert' });
    this.#sheet = sheet;
    const closeAfter = (/** @type {() => unknown} */ work) => async () => {
      try {
        await work();
        sheet.close();
      } catch (e) {
        setText(error, errorText(e));
      }
    };
    return { sheet, error, act: closeAfter };
  }

  /** @param {Person} p */
  #moderate(p) {
    const { sheet, error, act: closeAfter } = this.#openSheet(nameText(p));
    replace(sheet.body, h('p', { class: 'quiet' }, t('conf.moderate.what')), error, h('div', { class: 'actions' },
      key(t(p.hushed ? 'conf.lift' : 'conf.hush'), closeAfter(() => this.#seat.order(p.hushed ? 'unmute' : 'mute', p.id)), { sign: p.hushed ? 'microphone' : 'microphone_off', id: 'conference-hush' }),
      p.moderator ? null : key(t('conf.remove'), closeAfter(() => this.#seat.order('remove', p.id)), { kind: 'danger', id: 'conference-remove' })));
  }

  #leave() {
    const seat = this.#seat;
    if (!seat.self?.moderator || speakers(seat).length <= 2) {
      seat.leave();
      return;
    }
    const { sheet, error, act: closeAfter } = this.#openSheet(t('conf.leave'));
    replace(sheet.body, error, h('div', { class: 'actions' },
      key(t('conf.leave.alone'), closeAfter(() => seat.leave()), { kind: 'primary', id: 'conference-leave-alone' }),
      key(t('conf.leave.all'), closeAfter(() => seat.order('end')), { kind: 'danger', id: 'conference-end' })));
  }

  #invite() {
    const seat = this.#seat;
    const { sheet, error, act: closeAfter } = this.#openSheet(t('conf.invite'));
    const memberIds = new Set([...seat.people.values()].map((p) => p.id));
    const list = h('ul', { class: 'conf-ways' });
    const search = h('input', { type: 'search', 'aria-label': t('conf.find'), placeholder: t('conf.find'), oninput: () => fill() });
    const fill = () => replace(list, (state.users ?? []).filter((/** @type {any} */ u) => !memberIds.has(u.id) && u.has_keys !== false && text.sameness(u.name).includes(text.sameness(search.value))).slice(0, 50)
      .map((/** @type {any} */ u) => h('li', h('button', { type: 'button', class: 'conf-way', 'data-peer': u.id, onclick: closeAfter(() => seat.invite(u.id)) }, glyph('invite'), h('bdi', nameText(u))))));
    fill();
    replace(sheet.body, search, error, list);
  }

  #showVerificationCode() {
    const { sheet } = this.#openSheet(t('conf.code'));
    const digits = h('code', { class: 'conf-digits', id: 'conference-digits' });
    replace(sheet.body, h('p', { class: 'call-code' }, icon('shield'), t('conf.sealed')), digits, h('p', { class: 'quiet' }, t('conf.code.what')));
    const panel = Object.assign(sheet, { paint: () => setText(digits, this.#seat.code || '…') });
    panel.paint();
  }
}

/** @param {Seat} seat */
function noticeOf(seat) {
  const others = speakers(seat).filter((p) => p.seat !== seat.number);
  if (seat.self?.hushed) return t('conf.hushed.you');
  if (others.length > 0 && others.every((p) => p.away)) return t('call.away');
  return seat.thin ? t('conf.thin') : '';
}

/**
 * Sets an element's text only if it differs, because a screen reader announces every change.
 * @param {HTMLElement} el @param {string} words
 */
function setText(el, words) {
  if (el.textContent !== words) el.textContent = words;
}
