// Sharing a position: live, or once from this device or as typed.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { span, t } from '../lib/i18n.mjs';
import { personIn } from '../lib/conversation.mjs';
import { newKey } from '../lib/api.mjs';
import * as model from '../model.mjs';
import { defaultSource, locate, refreshReceiver, startShare } from '../place/own.mjs';
import { button, dialog, errorText } from './parts.mjs';
import { readPlace, showPlace } from './readplace.mjs';

const MAX_NOTE = 200; // bytes; the network's limit
const SPANS = [900, 3600, 28800]; // seconds

/** Opens the dialog that shares a position with a conversation. */
export function sharePosition(to, who, onsent) {
  const d = dialog(t('position.share', { name: who }), { cls: 'place' });
  const view = { to, onsent, close: d.close, at: null, busy: false };
  build(view, d.body);
}

function build(view, body) {
  view.input = h('input', { id: 'position-input', type: 'text', autocomplete: 'off', autocapitalize: 'characters', spellcheck: 'false', maxlength: 100, 'aria-describedby': 'position-help position-parsed' });
  view.input.addEventListener('input', () => typed(view));
  view.note = h('input', { id: 'position-note', type: 'text', autocomplete: 'off', maxlength: 300, dir: 'auto' });
  view.parsed = h('p', { id: 'position-parsed', class: 'parsed', role: 'status' });
  view.error = h('p', { class: 'error', role: 'alert' });
  view.mine = button(t('position.mine'), () => useDevice(view), { iconName: 'position', kind: 'wide' });
  view.send = h('button', { type: 'submit', class: 'button wide' }, h('span', t('position.send')));
  replace(body, h('form', { novalidate: true, onsubmit: (e) => { e.preventDefault(); share(view); } },
    personIn(view.to) !== model.state.me.id && h('fieldset', { class: 'choice' }, h('legend', t('position.live_for')),
      h('div', { class: 'live-spans' }, SPANS.map((s) => button(span(s), () => shareLive(view, s), { kind: 'primary', iconName: 'live', id: `position-live-${s}` })))),
    view.mine,
    h('div', { class: 'field' }, h('label', { for: 'position-input' }, t('position.input')), view.input, h('p', { class: 'quiet', id: 'position-help' }, t('position.input_help'))),
    view.parsed,
    h('div', { class: 'field' }, h('label', { for: 'position-note' }, t('position.note')), view.note),
    view.error, view.send));
  if (matchMedia('(pointer: fine)').matches) view.input.focus(); // a phone's keyboard would cover the buttons
}

function typed(view) {
  view.at = readPlace(view.input.value, view.parsed);
  replace(view.error);
}

/** Runs a step that waits for this device's position. */
async function locating(view, step) {
  if (view.mine.disabled) return;
  view.mine.disabled = true;
  replace(view.error);
  replace(view.parsed, t('position.locating'));
  await step().catch((e) => {
    replace(view.parsed);
    fail(view, e.code === undefined ? e.message : errorText(e));
  });
  view.mine.disabled = false;
}

const useDevice = (view) => locating(view, async () => {
  view.at = await locate();
  view.input.value = `${view.at.lat.toFixed(6)}, ${view.at.lon.toFixed(6)}`;
  showPlace(view.at, view.parsed);
  view.send.focus();
});

/** Without HTTPS a browser gives no position, and the node's receiver stands in. */
const shareLive = (view, seconds) => locating(view, async () => {
  if (!isSecureContext) await refreshReceiver();
  await startShare(view.to, seconds, isSecureContext ? 'device' : defaultSource());
  view.close();
  view.onsent();
});

function fail(view, words) {
  replace(view.error, icon('warn'), h('span', words));
}

const half = (size) => (size > 1 ? Math.round(size / 2) : undefined);

async function share(view) {
  if (view.busy) return;
  replace(view.error);
  if (!view.at) {
    fail(view, t('position.bad.none'));
    view.input.focus();
    return;
  }
  const note = view.note.value.trim();
  const over = new TextEncoder().encode(note).length - MAX_NOTE;
  if (over > 0) {
    fail(view, t('position.note_long', { n: over }));
    view.note.focus();
    return;
  }
  view.busy = true;
  view.send.disabled = true;
  const what = `${view.input.value} ${note} ${view.at.time}`;
  if (view.key?.of !== what) view.key = { of: what, once: newKey() };
  const { lat, lon, accuracy, size, time } = view.at;
  try {
    await model.sendPosition(view.to, { lat, lon, time, accuracy_m: accuracy ?? half(size), note: note || undefined }, view.key.once);
    view.close();
    view.onsent();
  } catch (e) {
    fail(view, errorText(e));
  }
  view.busy = false;
  view.send.disabled = false;
}
