// @ts-check
// The screens for security groups (the users to whom one policy applies) and their policies. Each
// change is previewed with a dry run before it is applied. The API calls a policy a "config", and a
// policy option a "switch".
import { h, replace } from '../lib/dom.mjs';
import { currentLanguage, fullTime, t } from '../lib/i18n.mjs';
import { fold, label } from '../lib/text.mjs';
import { get, may, rehearse } from './calls.mjs';
import { delivery } from './links.mjs';
import { act, actions, button, card, check, chip, confirm, english, explain, field, form, line, live, mend, named, notice, points, quiet, row, rows, screen, sheet } from './parts.mjs';
import { optionsForm, switchName, valueText } from './policyform.mjs';
import { ALL_GROUPS, DEFAULT_GROUP, compare, offers } from './policylayout.mjs';

/** @typedef {import('./people.mjs').Person} Person */
/**
 * A policy option.
 * @typedef {{ name: string, kind: string, help: string, default: string }} Switch
 */
/**
 * One version of a security group's policy.
 * @typedef {{ group: string, sequence: number, issued?: string, withdrawn?: boolean, pushed?: boolean, pending?: boolean, conflict?: boolean, members?: { user_id: string, name: string }[], settings?: Record<string, string> }} Config
 */

const GROUP_NAME = /^[a-z0-9][a-z0-9-]*$/;

const title = (/** @type {string} */ group) => (group === DEFAULT_GROUP ? t('admin.group.default') : named(group));
const setting = (/** @type {[string, string]} */ [name, value]) => `${switchName(name)}: ${valueText(value)}`;

/** @param {Config} c */
const summary = (c) => [c.group === DEFAULT_GROUP ? null : chip(t('admin.group.count', { n: c.members?.length ?? 0 })), Object.entries(c.settings ?? {}).map((s) => chip(setting(s), 'wait'))];

/** Says what setting an option to a value does. @type {(option: Switch, value: string) => string} */
function optionSentence(option, value) {
  const about = { option: switchName(option.name), value: valueText(value) };
  if (option.kind === 'on_off') return t(value === 'on' ? 'admin.policy.on' : 'admin.policy.off', about);
  return t(value === option.default ? 'admin.policy.reset' : 'admin.policy.set', about);
}

/**
 * Lists the changes from policy version `a` to version `b`, in the page's language. The options in
 * `requested` are listed even if both have the same value, because another group may not.
 * @type {(a: Config, b: Config, table: Switch[], requested: object) => unknown}
 */
function differences(a, b, options, requested) {
  const namesOnlyIn = (/** @type {Config} */ x, /** @type {Config} */ y) => (x.members ?? []).filter((m) => !y.members?.some((o) => o.user_id === m.user_id)).map((m) => label(m.name)).join(', ');
  const value = (/** @type {Config} */ c, /** @type {Switch} */ s) => c.settings?.[s.name] ?? s.default;
  const added = namesOnlyIn(b, a);
  const removed = namesOnlyIn(a, b);
  const changed = options.filter((s) => s.name in requested || (a.group !== ALL_GROUPS && offers(a.group, s.name) && value(a, s) !== value(b, s)));
  return points([added && t('admin.group.come', { names: added }), removed && t('admin.group.go', { names: removed }), ...changed.map((s) => optionSentence(s, value(b, s)))].filter(Boolean));
}

/** The page's list of changes, and below it the node's sentences about each user. @type {(list: unknown, sentences?: string[]) => unknown} */
function previewText(list, sentences = []) {
  const affected = h('details', { open: currentLanguage() === 'en' }, h('summary', t('admin.group.told')), points(sentences.map(english)));
  return h('div', { id: 'preview' }, list, sentences.length > 0 && affected);
}

const groupNames = (/** @type {string[]} */ groups) => groups.map((group) => (group === DEFAULT_GROUP ? t('admin.group.default') : label(group))).join(', ');
const send = (/** @type {object} */ body) => act('/configs', body).then(() => t('admin.sent'));

/** Like preview, for options that are set in every group. @type {(table: Switch[], settings: object) => Promise<void>} */
async function previewForAll(options, settings) {
  const body = { all_groups: true, push: true, settings };
  const next = await rehearse('/configs', body);
  document.querySelector('dialog')?.remove(); // the preview for one group
  const deliveryChoice = delivery();
  confirm(t('admin.policy.apply_all'), [h('p', { id: 'reached', class: 'strong' }, t('admin.policy.reached', { groups: groupNames(next.groups) })),
    previewText(differences({ group: ALL_GROUPS, sequence: 0 }, next, options, settings), next.sentences), quiet(t('admin.group.spreads')), deliveryChoice.el],
  () => deliveryChoice.run({ kind: 'policy', policy: body }, () => send(body)));
}

/**
 * Shows what a change would do, and applies it once the admin confirms.
 * @type {(now: Config, table: Switch[], change: { settings?: object, add?: string[], remove?: string[], back?: number }) => Promise<void>}
 */
async function preview(current, options, change) {
  const body = { group: current.group, push: true, ...change };
  const next = await rehearse('/configs', body);
  const { settings = {}, add = [], remove = [] } = change;
  const isNewGroup = next.new && current.group !== DEFAULT_GROUP;
  const fitsAll = !isNewGroup && add.length + remove.length === 0 && Object.keys(settings).every((name) => offers(ALL_GROUPS, name));
  const problem = h('p', { class: 'error', role: 'alert' });
  const widen = button(t('admin.policy.widen'), () => previewForAll(options, settings).catch((cause) => replace(problem, explain(cause))), { id: 'widen', kind: 'wide' });
  const deliveryChoice = delivery();
  confirm(t(isNewGroup ? 'admin.group.create' : 'admin.group.apply'), [
    isNewGroup ? notice(t('admin.group.born', { group: label(current.group) }), next.like ? [' ', t('admin.group.like', { group: label(next.like) })] : null) : null,
    next.not_reached && h('div', { id: 'not-reached' }, notice(t('admin.policy.not_reached', { groups: groupNames(next.not_reached) })), fitsAll && [actions(widen), problem]),
    previewText(differences(current, next, options, settings), next.sentences),
    quiet(t('admin.group.spreads')), deliveryChoice.el,
  ], () => deliveryChoice.run({ kind: 'policy', policy: body }, () => send(body)));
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
    el: current.group === DEFAULT_GROUP ? quiet(t('admin.group.default.about')) : card(t('admin.group.members'), [search, h('div', { class: 'columns members' }, boxes.map((b) => b.el))]),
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
  const inputs = optionsForm(options.filter((s) => offers(current.group, s.name)), current.settings ?? {}, []);
  const parts = h('fieldset', { class: 'bare stack', disabled: !may('config') }, membership.el, inputs.el);
  if (!may('config')) return parts;
  return form('policy', t('admin.group.review'), [parts], () => {
    const settings = inputs.changes();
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
    // A new group starts with the options of the group named "default", except for those that stay with it.
    const inherited = Object.entries(policy.configs.find((/** @type {Config} */ c) => c.group === DEFAULT_GROUP)?.settings ?? {}).filter(([name]) => !['tag', 'meshtastic-bridge', 'require-lock'].includes(name));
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

/** Puts the group "default" first, whether or not it has a policy. @type {(configs: Config[]) => Config[]} */
const withDefault = (configs) => [configs.find((c) => c.group === DEFAULT_GROUP) ?? { group: DEFAULT_GROUP, sequence: 0 }, ...configs.filter((c) => c.group !== DEFAULT_GROUP)];

function allGroupsScreen() {
  /** @type {Switch[]} */
  let options;
  const load = async () => {
    options ??= (await get('/configs/switches')).switches;
    return compare(withDefault((await get('/policy')).configs).map((c) => c.settings ?? {}));
  };
  return screen(t('admin.policy.all'), quiet(t('admin.policy.all.about')), live(load, ({ settings, mixed }) => {
    const inputs = optionsForm(options.filter((s) => offers(ALL_GROUPS, s.name)), settings, mixed);
    return form('policy', t('admin.group.review'), [h('div', { class: 'stack' }, inputs.el)], () => {
      if (Object.keys(inputs.changes()).length === 0) throw mend(t('admin.nothing'));
      return previewForAll(options, inputs.changes());
    });
  }).el);
}

/** @type {(id: string, text: string, group: string) => HTMLElement} */
const groupLink = (id, text, group) => h('a', { class: 'button', id, href: `#groups/${group}` }, h('span', text));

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
  if (group === ALL_GROUPS && may('config')) return allGroupsScreen();
  return screen(t('admin.nav.groups'), may('config') ? actions(button(t('admin.group.new'), newGroup, { id: 'group-new', kind: 'primary', sign: 'plus' }),
    groupLink('groups-all', t('admin.policy.all'), ALL_GROUPS)) : null,
    live(() => get('/policy'), (/** @type {{ configs: Config[] }} */ { configs }) => {
      const all = withDefault(configs);
      return rows(all.map((c, i) => row(`group-${i}`, title(c.group), [summary(c), c.settings ? null : chip(t('admin.group.open'), 'good')], `#groups/${c.group}`, 'options')));
    }).el);
}
