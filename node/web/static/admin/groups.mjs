// @ts-check
// The screens for security groups (the users to whom one policy applies) and their policies. Each
// change is previewed with a dry run before it is applied. The API calls a policy a "config", and a
// policy option a "switch".
import { h } from '../lib/dom.mjs';
import { currentLanguage, fullTime, has, t } from '../lib/i18n.mjs';
import { fold, label } from '../lib/text.mjs';
import { get, may, rehearse } from './calls.mjs';
import { delivery } from './links.mjs';
import { act, actions, button, card, check, chip, choice, chooser, confirm, english, field, form, line, live, mend, named, notice, points, quiet, row, rows, screen, sheet, word } from './parts.mjs';

/** @typedef {import('./people.mjs').Person} Person */
/**
 * A policy option.
 * @typedef {{ name: string, kind: string, help: string, default: string }} Switch
 */
/**
 * One version of a security group's policy.
 * @typedef {{ group: string, sequence: number, issued?: string, withdrawn?: boolean, pushed?: boolean, pending?: boolean, conflict?: boolean, members?: { user_id: string, name: string }[], settings?: Record<string, string> }} Config
 */

const DEFAULT_GROUP = 'default';
const GROUP_NAME = /^[a-z0-9][a-z0-9-]*$/;
const MAX_LOGO = 8192; // policy.MaxLogo
const PNG = /^iVBORw0KGgo.*/; // in base64
const COLOURS = ['grey', 'green', 'purple', 'blue', 'red', 'orange', 'yellow']; // policy.Colours
const NETWORK_WIDE = ['hardened', 'sso-provider', 'login-text', 'login-logo'];

const title = (/** @type {string} */ group) => (group === DEFAULT_GROUP ? t('admin.group.default') : named(group));
const switchName = (/** @type {string} */ name) => word(`admin.switch.${name}`, name);
const hint = (/** @type {Switch} */ s) => (has(`admin.hint.${s.name}`) ? t(`admin.hint.${s.name}`) : english(s.help.replace('on or off: ', '')));
const valueText = (/** @type {string} */ value) => (value === 'on' || value === 'off' ? t(`admin.value.${value}`) : label(value.replace(PNG, 'PNG'), 60));
const setting = (/** @type {[string, string]} */ [name, value]) => `${switchName(name)}: ${valueText(value)}`;

/** @param {Config} c */
const summary = (c) => [c.group === DEFAULT_GROUP ? null : chip(t('admin.group.count', { n: c.members?.length ?? 0 })), Object.entries(c.settings ?? {}).map((s) => chip(setting(s), 'wait'))];

/**
 * Lists the changes from policy version `a` to version `b`. The node describes changes only in
 * English, so for other languages the page compares the versions itself.
 * @type {(a: Config, b: Config, table: Switch[]) => unknown}
 */
function differences(a, b, options) {
  const namesOnlyIn = (/** @type {Config} */ x, /** @type {Config} */ y) => (x.members ?? []).filter((m) => !y.members?.some((o) => o.user_id === m.user_id)).map((m) => label(m.name)).join(', ');
  const value = (/** @type {Config} */ c, /** @type {Switch} */ s) => c.settings?.[s.name] ?? s.default;
  const added = namesOnlyIn(b, a);
  const removed = namesOnlyIn(a, b);
  return points([added && t('admin.group.come', { names: added }), removed && t('admin.group.go', { names: removed }),
    ...options.filter((s) => value(a, s) !== value(b, s)).map((s) => `${setting([s.name, value(a, s)])} → ${valueText(value(b, s))}`)].filter(Boolean));
}

/**
 * Shows what a change would do, and applies it once the admin confirms.
 * @type {(now: Config, table: Switch[], change: object) => Promise<void>}
 */
async function preview(current, options, change) {
  const body = { group: current.group, push: true, ...change };
  const next = await rehearse('/configs', body);
  const nodeChanges = points((next.changes ?? []).map(english));
  const isNewGroup = next.new && current.group !== DEFAULT_GROUP;
  const deliveryChoice = delivery();
  confirm(t(isNewGroup ? 'admin.group.create' : 'admin.group.apply'), [
    isNewGroup ? notice(t('admin.group.born', { group: label(current.group) }), next.like ? [' ', t('admin.group.like', { group: label(next.like) })] : null) : null,
    h('div', { id: 'preview' }, currentLanguage() === 'en' ? nodeChanges : [differences(current, next, options), h('details', h('summary', t('admin.group.told')), nodeChanges)]),
    quiet(t('admin.group.spreads')), deliveryChoice.el,
  ], () => deliveryChoice.run({ kind: 'policy', policy: body }, () => act('/configs', body).then(() => t('admin.sent'))));
}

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

/** @type {(now: Config, people: Person[]) => { el: unknown, change: () => { add: string[], remove: string[] } }} */
function memberEditor(current, people) {
  const memberIds = new Set(current.members?.map((m) => m.user_id));
  const known = new Set(people.map((p) => p.user_id));
  const boxes = [...people, ...(current.members ?? []).filter((m) => !known.has(m.user_id))].sort((a, b) => Number(memberIds.has(b.user_id)) - Number(memberIds.has(a.user_id)))
    .map((p) => ({ id: p.user_id, folded: fold(p.name), ...check(`member-${p.user_id}`, named(p.name || p.user_id), memberIds.has(p.user_id)) }));
  const search = line('member-search', { type: 'search', 'aria-label': t('admin.search'), placeholder: t('admin.search') });
  search.addEventListener('input', () => boxes.forEach((b) => { b.el.hidden = !b.folded.includes(fold(search.value.trim())); }));
  const toggledTo = (/** @type {boolean} */ to) => boxes.filter((b) => b.input.checked === to && memberIds.has(b.id) !== to).map((b) => b.id);
  return {
    el: card(t('admin.group.members'), current.group === DEFAULT_GROUP ? quiet(t('admin.group.default.about')) : [search, h('div', { class: 'columns members' }, boxes.map((b) => b.el))]),
    change: () => ({ add: toggledTo(true), remove: toggledTo(false) }),
  };
}

/** @type {(now: Config, table: Switch[], versions: Config[]) => unknown} */
function versionHistory(current, options, versions) {
  if (versions.length === 0) return null;
  return card(t('admin.group.versions'), h('ul', { class: 'lines' }, versions.map((v) => h('li',
    h('span', { id: `version-${v.sequence}` }, h('span', { class: 'strong' }, t('admin.group.version', { n: v.sequence })), ' ', h('span', { class: 'quiet' }, fullTime(v.issued)),
      h('span', { class: 'row-bottom wrap' }, v.sequence === current.sequence && !current.pending ? chip(t('admin.group.in_force'), 'good') : null, summary(v))),
    may('config') && v.sequence !== current.sequence && !v.withdrawn ? form(`back-${v.sequence}`, t('admin.group.back', { n: v.sequence }), [], () => preview(current, options, { back: v.sequence }), '') : null))));
}

/** @type {(now: Config, table: Switch[], people: Person[]) => unknown} */
function editor(current, options, people) {
  const membership = memberEditor(current, people);
  const switches = options.filter((s) => current.group === DEFAULT_GROUP || !NETWORK_WIDE.includes(s.name)).map((s) => ({ s, was: current.settings?.[s.name] ?? s.default })).map((x) => ({ ...x, ...control(x.s, x.was) }));
  const tak = switches.filter((x) => x.s.name.startsWith('tak-'));
  const optionColumns = (/** @type {boolean} */ plain) => h('div', { class: 'columns' }, switches.filter((x) => !tak.includes(x) && (x.s.kind === 'on_off') === plain).map((x) => x.el));
  const parts = h('fieldset', { class: 'bare stack', disabled: !may('config') }, membership.el, card(t('admin.group.switches'), optionColumns(true)), card(t('admin.group.limits'), quiet(t('admin.group.limits.about')), optionColumns(false)),
    card(t('admin.group.tak'), h('div', { class: 'columns' }, tak.map((x) => x.el))));
  if (!may('config')) return parts;
  return form('policy', t('admin.group.review'), [parts], () => {
    const settings = Object.fromEntries(switches.filter((x) => x.value() !== x.was).map((x) => [x.s.name, x.value()]));
    const { add, remove } = membership.change();
    if (current.sequence > 0 && add.length + remove.length + Object.keys(settings).length === 0) throw mend(t('admin.nothing'));
    return preview(current, options, { settings, add, remove });
  });
}

/** @param {string} group */
function groupScreen(group) {
  /** @type {[{ people: Person[] }, { switches: Switch[] }]} */
  let reference;
  // People and options load only once: a user joining must not repaint the form and discard the
  // admin's edits.
  const load = async () => {
    reference ??= await Promise.all([get('/network/people'), get('/configs/switches')]);
    const [policy, issued] = await Promise.all([get('/policy'), get('/configs')]);
    const ofGroup = (/** @type {Config[]} */ list) => list.filter((c) => c.group === group);
    // A new group starts with the options of the group named "default", except for the tag option.
    const inherited = Object.entries(policy.configs.find((/** @type {Config} */ c) => c.group === DEFAULT_GROUP)?.settings ?? {}).filter(([name]) => name !== 'tag');
    /** @type {Config} */
    const current = ofGroup(policy.configs)[0] ?? { group, sequence: 0, settings: Object.fromEntries(inherited) };
    // A version may have been issued as a config link but not yet applied on this node. The next
    // version builds on that pending version, so the editor shows it.
    const versions = ofGroup(issued.issued);
    const pending = versions[0]?.pushed && !versions[0].withdrawn && versions[0].sequence > current.sequence;
    return { now: pending ? { ...versions[0], pending } : current, versions };
  };
  return screen(title(group), live(load, ({ now: current, versions }) => [current.pending ? notice(t('admin.links.pending')) : null, editor(current, reference[1].switches, reference[0].people), versionHistory(current, reference[1].switches, versions)]).el);
}

function newGroup() {
  const name = line('group-name', { maxlength: 64 });
  const s = sheet(t('admin.group.new'));
  s.show(form('new-group', t('admin.next'), [field(t('admin.name'), name, t('admin.group.name'))], () => {
    const group = name.value.trim().toLowerCase();
    if (!GROUP_NAME.test(group)) throw mend(t('admin.group.name'));
    location.hash = `#groups/${group}`;
  }));
}

/** @param {string} group */
export function groupsScreen(group) {
  if (GROUP_NAME.test(group)) return groupScreen(group);
  return screen(t('admin.nav.groups'), may('config') ? actions(button(t('admin.group.new'), newGroup, { id: 'group-new', kind: 'primary', sign: 'plus' })) : null,
    live(() => get('/policy'), (/** @type {{ configs: Config[] }} */ { configs }) => {
      const all = [configs.find((c) => c.group === DEFAULT_GROUP) ?? { group: DEFAULT_GROUP, sequence: 0 }, ...configs.filter((c) => c.group !== DEFAULT_GROUP)];
      return rows(all.map((c, i) => row(`group-${i}`, title(c.group), [summary(c), c.settings ? null : chip(t('admin.group.open'), 'good')], `#groups/${c.group}`, 'options')));
    }).el);
}
