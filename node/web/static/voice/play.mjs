// @ts-check
// The player of a voice note in a conversation. Nothing is decoded until the user presses Play.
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

const MAX_BYTES = 8 << 20;

/** Stops the voice note that is playing. */
let stopCurrent = () => {};

export const stopPlaying = () => stopCurrent();

/**
 * Returns a message's player, or null if its file is not a complete voice note of a playable size.
 * @param {import('../model/state.mjs').Message} m
 */
export function player(m) {
  const seconds = lengthOf(m.file.name, m.file.media_type);
  if (seconds === null || !m.file.complete || !(Number(m.file.size) <= MAX_BYTES)) return null;
  const audio = h('audio');
  const playButton = h('button', { type: 'button', class: 'icon-button voice-key', 'data-focus': 'play' });
  const bar = h('input', { type: 'range', class: 'voice-bar', min: 0, max: seconds, step: 'any', value: 0, 'aria-label': t('voice.place') });
  const time = h('span', { class: 'voice-time' });
  const error = h('p', { class: 'error', role: 'alert' });
  const spurt = spurtOf(m.file.name);
  const heard = h('p', { class: 'voice-heard quiet', hidden: true }, t('voice.heard'));
  const el = h('div', { class: 'voice', role: 'group', 'aria-label': t('voice.note_of', { length: minutes(seconds) }) }, playButton, bar, time, heard, error, audio);
  const paintTime = () => {
    const at = Number(bar.value);
    replace(time, minutes(at > 0 ? at : seconds));
    bar.setAttribute('aria-valuetext', `${minutes(at)} / ${minutes(seconds)}`);
  };
  const paintButton = () => {
    replace(playButton, glyph(audio.paused ? 'play' : 'pause'));
    playButton.setAttribute('aria-label', t(audio.paused ? 'voice.play' : 'voice.pause'));
  };
  const stop = () => {
    audio.pause();
    URL.revokeObjectURL(audio.src);
    audio.removeAttribute('src');
  };
  const downloadLink = () => h('a', { href: fileURL(m.id), download: text.fileName(m.file.name) }, t('voice.failed'));
  const play = async () => {
    replace(error);
    if (stopCurrent !== stop) stopCurrent();
    stopCurrent = stop;
    if (spurt) noteHeard(m.from.id, spurt, ALL); // push-to-talk then does not play it again
    try {
      if (!audio.src) {
        const blob = await fetched(m);
        if (stopCurrent !== stop || audio.src) return;
        audio.src = URL.createObjectURL(new Blob([blob], { type: m.file.media_type }));
        if (Number(bar.value) > 0) audio.currentTime = Number(bar.value);
      }
      await audio.play();
    } catch (/** @type {any} */ e) {
      if (e.name === 'AbortError') return; // paused before it began
      stop();
      replace(error, e instanceof DOMException ? downloadLink() : errorText(e));
    }
  };
  playButton.addEventListener('click', () => (audio.paused ? play() : audio.pause()));
  bar.addEventListener('input', () => {
    if (audio.src) audio.currentTime = Number(bar.value);
    paintTime();
  });
  audio.addEventListener('error', () => { // playback can fail after it has started
    if (!audio.src) return;
    stop();
    replace(error, downloadLink());
  });
  audio.addEventListener('play', paintButton);
  audio.addEventListener('pause', paintButton);
  audio.addEventListener('timeupdate', () => {
    if (!el.isConnected) stop();
    if (audio.paused) return;
    touched(); // listening counts as activity
    bar.value = audio.currentTime;
    paintTime();
  });
  audio.addEventListener('ended', () => {
    stop();
    bar.value = 0;
    paintTime();
  });
  const paintHeard = () => {
    if (audio.src || stopCurrent === stop) return;
    const frames = heardOf(m.from.id, spurt);
    heard.hidden = frames !== ALL;
    bar.value = frames === ALL ? 0 : frames * FRAME_S; // resume where the live audio stopped
    paintTime();
  };
  if (spurt) onHeard(el, paintHeard);
  paintButton();
  paintHeard();
  return el;
}
