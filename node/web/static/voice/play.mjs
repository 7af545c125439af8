// @ts-check
// A voice note in a conversation. Nothing of it is decoded before its key is pressed.
import { fileURL } from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import * as text from '../lib/text.mjs';
import { errorText } from '../ui/parts.mjs';
import { fetched } from '../keep/fetched.mjs';
import { glyph } from '../keep/looks.mjs';
import { ALL, FRAME_S, heardOf, noteHeard, onHeard } from './nets.mjs';
import { lengthOf, minutes, spurtOf } from './note.mjs';

const MOST_BYTES = 8 << 20;

/** Ends the one that has the loudspeaker. */
let silence = () => {};

export const stopPlaying = () => silence();

/**
 * The player of a message; null for a file that is no voice note.
 * @param {import('../model/state.mjs').Message} m
 */
export function player(m) {
  const seconds = lengthOf(m.file.name, m.file.media_type);
  if (seconds === null || !m.file.complete || !(Number(m.file.size) <= MOST_BYTES)) return null;
  const audio = h('audio');
  const key = h('button', { type: 'button', class: 'icon-button voice-key', 'data-focus': 'play' });
  const bar = h('input', { type: 'range', class: 'voice-bar', min: 0, max: seconds, step: 'any', value: 0, 'aria-label': t('voice.place') });
  const time = h('span', { class: 'voice-time' });
  const error = h('p', { class: 'error', role: 'alert' });
  const spurt = spurtOf(m.file.name);
  const heard = h('p', { class: 'voice-heard quiet', hidden: true }, t('voice.heard'));
  const el = h('div', { class: 'voice', role: 'group', 'aria-label': t('voice.note_of', { length: minutes(seconds) }) }, key, bar, time, heard, error, audio);
  const paintTime = () => {
    const at = Number(bar.value);
    replace(time, minutes(at > 0 ? at : seconds));
    bar.setAttribute('aria-valuetext', `${minutes(at)} / ${minutes(seconds)}`);
  };
  const paintKey = () => {
    replace(key, glyph(audio.paused ? 'play' : 'pause'));
    key.setAttribute('aria-label', t(audio.paused ? 'voice.play' : 'voice.pause'));
  };
  const end = () => {
    audio.pause();
    URL.revokeObjectURL(audio.src);
    audio.removeAttribute('src');
  };
  const unplayable = () => h('a', { href: fileURL(m.id), download: text.fileName(m.file.name) }, t('voice.failed'));
  const play = async () => {
    replace(error);
    if (silence !== end) silence();
    silence = end;
    if (spurt) noteHeard(m.from.id, spurt, ALL); // the net plays it no more
    try {
      if (!audio.src) {
        const blob = await fetched(m);
        if (silence !== end || audio.src) return;
        audio.src = URL.createObjectURL(new Blob([blob], { type: m.file.media_type }));
        if (Number(bar.value) > 0) audio.currentTime = Number(bar.value);
      }
      await audio.play();
    } catch (/** @type {any} */ e) {
      if (e.name === 'AbortError') return; // paused before it began
      end();
      replace(error, e instanceof DOMException ? unplayable() : errorText(e));
    }
  };
  key.addEventListener('click', () => (audio.paused ? play() : audio.pause()));
  bar.addEventListener('input', () => {
    if (audio.src) audio.currentTime = Number(bar.value);
    paintTime();
  });
  audio.addEventListener('error', () => { // it may break off after it began
    if (!audio.src) return;
    end();
    replace(error, unplayable());
  });
  audio.addEventListener('play', paintKey);
  audio.addEventListener('pause', paintKey);
  audio.addEventListener('timeupdate', () => {
    if (!el.isConnected) end();
    if (audio.paused) return;
    touched(); // who listens has not left the page
    bar.value = audio.currentTime;
    paintTime();
  });
  audio.addEventListener('ended', () => {
    end();
    bar.value = 0;
    paintTime();
  });
  const paintHeard = () => {
    if (audio.src || silence === end) return;
    const frames = heardOf(m.from.id, spurt);
    heard.hidden = frames !== ALL;
    bar.value = frames === ALL ? 0 : frames * FRAME_S; // it goes on where the net broke off
    paintTime();
  };
  if (spurt) onHeard(el, paintHeard);
  paintKey();
  paintHeard();
  return el;
}
