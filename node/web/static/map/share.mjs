// The map's cards and dialogs for one's own place and for sharing it live.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom, withPerson } from '../lib/conversation.mjs';
import * as text from '../lib/text.mjs';
import { ago, clock, number, t } from '../lib/i18n.mjs';
import { formatLatLon, toMGRS } from '../lib/position.mjs';
import { on, state } from '../model.mjs';
import { defaultSource, gps, hasReceiver, locate, own as here, ownPlace, startShare, stopShare } from '../place/own.mjs';
import { everybodyTitle, isEverybody } from '../report/everybody.mjs';
import { aged, button, choice, dialog, errorText, nameText } from '../ui/parts.mjs';
import { readPlace } from '../ui/readplace.mjs';
import { look } from './things.mjs';

const DAY_S = 86400;
const LISTED = 30; // groups and people to choose from

// ---- one's own card --------------------------------------------------------------

/** Where one is, and the ways to say it. */
export function ownCard(paint) {
  const own = ownPlace();
  const error = h('p', { class: 'error', role: 'alert' });
  const use = button(t('map.this_device'), async () => {
    use.disabled = true;
    try {
      await locate();
    } catch (e) {
      replace(error, icon('warn'), h('span', e.message));
    }
    use.disabled = false;
  }, { iconName: 'position', id: 'own-locate' });
  return h('section', { class: 'card own-card', 'aria-label': t('map.me') },
    h('header', { class: 'place-head' }, h('span', { class: 'strong' }, t('map.me')), own ? h('span', { class: 'chip' }, t(`map.source.${own.source}`)) : null),
    own ? [
      h('p', { class: 'mgrs', id: 'own-mgrs' }, toMGRS(own.lat, own.lon)),
      h('p', { class: 'latlon' }, formatLatLon(own.lat, own.lon), own.accuracy > 0 ? ` · ${t('position.accuracy', { m: number(Math.round(own.accuracy)) })}` : null),
      h('p', { class: 'position-age' }, own.old && h('span', { class: 'is-old' }, t(own.source === 'device' && gps.state !== 'searching' ? 'gps.lost' : 'position.is.old')), aged(own.time, (time) => t('position.fixed', { ago: ago(time) }))),
    ] : h('p', { class: 'quiet' }, t(here.receiver?.state === 'searching' ? 'map.searching' : 'map.nowhere')),
    error,
    h('div', { class: 'actions' }, use, button(t('map.type'), () => typeDialog(paint), { iconName: 'options', id: 'own-type' })));
}

/** A field for a position, with what it reads as below. */
function positionField(onread) {
  const input = h('input', { id: 'map-position', type: 'text', autocomplete: 'off', autocapitalize: 'characters', spellcheck: 'false', maxlength: 100, 'aria-describedby': 'map-position-help map-position-parsed' });
  const parsed = h('p', { id: 'map-position-parsed', class: 'parsed', role: 'status' });
  input.addEventListener('input', () => {
    const at = readPlace(input.value, parsed, look.near);
    onread(at && { lat: at.lat, lon: at.lon, accuracy: at.size > 1 ? Math.round(at.size / 2) : undefined, at: Date.now() });
  });
  return { input, el: h('div', h('div', { class: 'field' }, h('label', { for: 'map-position' }, t('position.input')), input, h('p', { class: 'quiet', id: 'map-position-help' }, t('position.input_help'))), parsed) };
}

function typeDialog(paint) {
  const d = dialog(t('map.type_title'), { cls: 'place' });
  let at = null;
  const error = h('p', { class: 'error', role: 'alert' });
  const field = positionField((v) => { at = v; replace(error); });
  replace(d.body, h('form', { novalidate: true, onsubmit: (e) => {
    e.preventDefault();
    if (!at) {
      replace(error, icon('warn'), h('span', t('position.bad.none')));
      field.input.focus();
      return;
    }
    here.typed = at;
    d.close();
    paint();
  } }, field.el, error, h('button', { type: 'submit', class: 'button primary wide' }, h('span', t('map.type_use')))));
  field.input.focus();
}

// ---- live shares -------------------------------------------------------------------

/** The shares that go on, each with its end. */
export function sharesCard() {
  const error = h('p', { class: 'error', role: 'alert' });
  const stop = async (to) => {
    try {
      await stopShare(to);
    } catch (e) {
      replace(error, icon('warn'), h('span', errorText(e)));
    }
  };
  return h('section', { class: 'card shares-card', 'aria-label': t('map.sharing') },
    here.shares.length ? h('ul', { class: 'shares' }, here.shares.map((s) => h('li', { class: 'share-row' }, icon('live'),
      h('span', { class: 'row-main' }, h('bdi', { class: 'node-name' }, nameText(s.to)),
        h('span', { class: 'quiet' }, t('map.until', { time: clock(s.until) }), ' · ', t(`map.source.${['receiver', 'device', 'entered'].includes(s.source) ? s.source : 'receiver'}`))),
      button(t('map.stop'), () => stop(s.in), { iconName: 'stop', 'aria-label': t('map.stop_name', { name: nameText(s.to) }) })))) : h('p', { class: 'quiet' }, t('map.no_shares')),
    here.shares.length > 1 ? button(t('map.stop_all'), () => stop(), { kind: 'wide', iconName: 'stop' }) : null,
    error);
}

const SPANS = { 900: 'map.for_15min', 3600: 'map.for_1h', 28800: 'map.for_8h' };

/** Seconds until the next time the clock shows "HH:MM"; null when it is no time. */
export function untilClock(words, from = new Date()) {
  const m = /^\s*([01]?\d|2[0-3])[:.h ]?([0-5]\d)\s*$/.exec(words);
  if (!m) return null;
  const end = new Date(from);
  end.setHours(Number(m[1]), Number(m[2]), 0, 0);
  if (end <= from) end.setDate(end.getDate() + 1);
  return Math.min(DAY_S, Math.round((end - from) / 1000));
}

/** Asks with whom, for how long, and from where. */
export function shareDialog() {
  let leave = () => {};
  const d = dialog(t('map.share_title'), { cls: 'place map-dialog', onclose: () => leave() });
  const receiver = hasReceiver();
  const s = { d, to: null, span: '3600', source: defaultSource(), at: null, busy: false };
  s.error = h('p', { class: 'error', role: 'alert' });
  s.until = h('input', { id: 'share-until', type: 'text', inputmode: 'numeric', maxlength: 5, placeholder: 'hh:mm', autocomplete: 'off', 'aria-label': t('map.until_label') });
  s.untilField = h('div', { class: 'field', hidden: true }, h('label', { for: 'share-until' }, t('map.until_label')), s.until);
  const field = positionField((v) => { s.at = v; replace(s.error); });
  field.el.hidden = s.source !== 'entered';
  s.submit = h('button', { type: 'submit', class: 'button primary wide' }, h('span', t('map.share_start')));
  s.people = h('div');
  leave = on(['users', 'conversations'], people(s));
  replace(d.body, h('form', { novalidate: true, onsubmit: (e) => { e.preventDefault(); start(s); } },
    s.people,
    choice(t('map.for'), 'share-span', [...Object.entries(SPANS).map(([value, words]) => ({ value, label: t(words) })), { value: 'until', label: t('map.for_until') }], s.span,
      (v) => { s.span = v; s.untilField.hidden = v !== 'until'; if (v === 'until') s.until.focus(); }),
    s.untilField,
    choice(t('map.from'), 'share-source', [...(receiver ? ['receiver'] : []), 'device', 'entered'].map((v) => ({ value: v, label: t(`map.source.${v}`) })), s.source,
      (v) => { s.source = v; field.el.hidden = v !== 'entered'; if (v === 'entered') field.input.focus(); }),
    field.el, h('p', { class: 'quiet' }, t('map.share_help')), h('div', { class: 'map-submit' }, s.error, s.submit)));
}

/** Shows in s.people who can be chosen; what it returns does so again when others are known. */
function people(s) {
  let all = [];
  let shown = null;
  const keys = h('div');
  const find = h('input', { type: 'search', 'aria-label': t('people.search'), placeholder: t('people.search'), autocomplete: 'off', maxlength: 100, oninput: () => paint() });
  const paint = () => {
    const wanted = text.sameness(find.value);
    const focused = keys.contains(document.activeElement);
    replace(keys, choice(t('map.with'), 'share-to', all.filter((u) => !wanted || text.sameness(u.name).includes(wanted)).slice(0, LISTED).map((u) => ({ value: u.to, icon: u.icon, label: h('bdi', nameText(u)) })), s.to, (v) => { s.to = v; }));
    if (focused) keys.querySelector('input:checked')?.focus();
  };
  const again = () => {
    const byName = (a, b) => String(a.name).localeCompare(String(b.name));
    const persons = (state.users ?? []).filter((u) => !u.self).map((u) => ({ id: u.id, name: u.name, to: withPerson(u.id) })).sort(byName);
    const groups = (state.conversations ?? []).filter((c) => isRoom(c.in) && !isEverybody(c)).map((c) => ({ name: c.with?.name, to: c.in, icon: 'people' })).sort(byName);
    all = persons.length ? [{ name: everybodyTitle() ?? t('map.everybody'), to: 'everybody', icon: 'mesh' }, ...groups, ...persons] : [];
    const now = JSON.stringify([state.users === null, all]);
    if (now === shown) return; // what is made anew under a finger is not pressed
    shown = now;
    find.hidden = all.length <= 8;
    if (!find.isConnected || !all.length) replace(s.people, all.length ? [find, keys] : h('p', { class: 'notice' }, t(state.users === null ? 'chats.loading' : 'people.empty')));
    paint();
  };
  again();
  return again;
}

function fail(s, words, el) {
  replace(s.error, icon('warn'), h('span', words));
  el?.focus();
}

async function start(s) {
  if (s.busy) return;
  replace(s.error);
  const seconds = s.span === 'until' ? untilClock(s.until.value) : Number(s.span);
  if (!s.to) return fail(s, t('map.choose'));
  if (!seconds) return fail(s, t('map.bad_time'), s.until);
  if (s.source === 'entered' && !s.at) return fail(s, t('position.bad.none'), s.d.body.querySelector('#map-position'));
  s.busy = true;
  s.submit.disabled = true;
  try {
    await startShare(s.to, seconds, s.source, s.at);
    s.d.close();
  } catch (e) {
    fail(s, e.code === undefined ? e.message : errorText(e));
  }
  s.busy = false;
  s.submit.disabled = false;
}
