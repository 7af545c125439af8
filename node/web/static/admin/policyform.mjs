// @ts-check
// The options of the policy form: presets, and sections that fold.
import { h, replace } from '../lib/dom.mjs';
import { has, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { button, card, check, chip, choice, chooser, english, field, line, mend, quiet, word } from './parts.mjs';
import { PRESETS, SECTIONS } from './policylayout.mjs';

/** @typedef {import('./groups.mjs').Switch} Switch */

const MAX_LOGO = 8192; // policy.MaxLogo
const PNG = /^iVBORw0KGgo.*/; // in base64
const COLOURS = ['grey', 'green', 'purple', 'blue', 'red', 'orange', 'yellow']; // policy.Colours

export const switchName = (/** @type {string} */ name) => word(`admin.switch.${name}`, name);
const hint = (/** @type {Switch} */ s) => (has(`admin.hint.${s.name}`) ? t(`admin.hint.${s.name}`) : english(s.help.replace('on or off: ', '')));
export const valueText = (/** @type {string} */ value) => (value === 'on' || value === 'off' ? t(`admin.value.${value}`) : label(value.replace(PNG, 'PNG').replaceAll('\n', ', '), 60));

/** @type {(id: string, s: Switch, value: string) => { el: HTMLElement, value: () => string }} */
function imageControl(id, s, value) {
  const keep = check(`${id}-on`, switchName(s.name), value !== s.default);
  const state = h('p', { class: 'quiet', id: 'logo-state', role: 'status' });
  let image = value;
  const choose = chooser(id, t('admin.logo.choose'), async ([file]) => {
    if (file.size > MAX_LOGO) throw mend(t('admin.logo.choose'));
    image = btoa(String.fromCharCode(...new Uint8Array(await file.arrayBuffer())));
    keep.input.checked = true;
    state.textContent = valueText(image);
  }, { accept: 'image/png' });
  return { el: h('div', keep.el, choose, state), value: () => (keep.input.checked ? image : s.default) };
}

/** @type {(id: string, s: Switch, value: string) => { el: HTMLElement, value: () => string }} */
function tagControl(id, s, value) {
  const [, was = 'red', words = ''] = /^(\w+):(.*)/.exec(value) ?? [];
  const name = line(id, { value: words });
  const colour = choice('tag-colour', t('admin.tag.colour'), COLOURS.map((c) => [c, t(`admin.colour.${c}`)]), was);
  const paint = () => { colour.el.hidden = name.value.trim() === ''; };
  name.addEventListener('input', paint);
  paint();
  return { el: h('div', field(switchName(s.name), name, hint(s)), colour.el), value: () => (colour.el.hidden ? s.default : `${colour.value()}:${name.value.trim()}`) };
}

/**
 * Builds the input that suits a policy option's kind.
 * @type {(s: Switch, value: string) => { el: HTMLElement, value: () => string }}
 */
function control(s, value) {
  const id = `switch-${s.name}`;
  if (s.kind === 'on_off') {
    const box = check(id, [switchName(s.name), h('span', { class: 'quiet' }, hint(s))], value === 'on');
    return { el: box.el, value: () => (box.input.checked ? 'on' : 'off') };
  }
  if (s.kind === 'image') return imageControl(id, s, value);
  if (s.name === 'tag') return tagControl(id, s, value);
  const shown = value === s.default ? '' : value;
  const input = s.kind === 'lines' ? h('textarea', { id, rows: 3, value: shown }) : line(id, { value: shown });
  return { el: field(switchName(s.name), input, hint(s)), value: () => input.value.trim() || s.default };
}

/**
 * One option's input. If `mixed`, the groups have different values, which stay until the admin
 * touches the input.
 * @param {Switch} option
 * @param {string} was
 * @param {boolean} mixed
 */
function entry(option, was, mixed) {
  let input = control(option, was);
  let touched = false;
  const mark = mixed ? h('p', { class: 'mixed' }, chip(t('admin.policy.mixed'), 'wait')) : null;
  const touch = () => {
    touched = true;
    mark?.remove();
  };
  /** @type {HTMLElement} */
  const el = h('div', { oninput: touch }, input.el, mark);
  el.querySelectorAll('input').forEach((box) => { box.indeterminate = mixed; });
  const set = (/** @type {string} */ value) => {
    input = control(option, value);
    replace(el, input.el);
    touch();
  };
  return { option, el, set, value: () => input.value(), changed: () => (mixed ? touched : input.value() !== was) };
}

/** A section, whose heading counts the options that are set. @param {string} id @param {ReturnType<typeof entry>[]} entries */
function section(id, entries) {
  const count = h('span');
  const paint = () => {
    const n = entries.filter((e) => e.value() !== e.option.default).length;
    replace(count, n > 0 && chip(t('admin.policy.count', { n }), 'wait'));
  };
  paint();
  /** @type {HTMLDetailsElement} */
  const el = h('details', { class: 'card policy-section', id: `section-${id}`, open: id === 'features', oninput: paint },
    h('summary', t(`admin.section.${id}`), count), h('div', { class: 'columns' }, entries.map((e) => e.el)));
  return { el, paint, entries };
}

/**
 * Builds the inputs of a policy's options.
 * @param {Switch[]} options
 * @param {Record<string, string>} settings the present values that differ from the defaults
 * @param {string[]} mixed the options whose values differ between the edited groups
 */
export function optionsForm(options, settings, mixed) {
  const entries = options.map((option) => entry(option, settings[option.name] ?? option.default, mixed.includes(option.name)));
  const named = (/** @type {string[]} */ names) => names.flatMap((name) => entries.filter((e) => e.option.name === name));
  const basic = named(Object.values(SECTIONS).flat());
  const sections = [...Object.entries(SECTIONS).map(([id, names]) => section(id, named(names))), section('advanced', entries.filter((e) => !basic.includes(e)))];
  const fill = (/** @type {Record<string, string>} */ values) => {
    named(Object.keys(values)).forEach((e) => e.set(values[e.option.name]));
    sections.forEach((s) => s.paint());
  };
  const standard = Object.fromEntries(named(Object.values(PRESETS).flatMap(Object.keys)).map(({ option }) => [option.name, option.default]));
  const outcome = h('div', { role: 'status', id: 'preset-outcome' }, quiet(t('admin.presets.about')));
  const presets = Object.entries({ standard, ...PRESETS }).map(([id, values]) => button(t(`admin.preset.${id}`), () => {
    fill(values);
    replace(outcome, quiet(t(`admin.preset.${id}.what`)));
  }, { id: `preset-${id}` }));
  return {
    el: [card(t('admin.presets'), h('div', { class: 'keys' }, presets), outcome), sections.map((s) => s.el)],
    changes: () => Object.fromEntries(entries.filter((e) => e.changed()).map((e) => [e.option.name, e.value()])),
  };
}
