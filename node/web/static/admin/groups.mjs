// @ts-check
// Groups and their policies. Nothing is changed before the node has said what it would do.
import { h } from '../lib/dom.mjs';
import { currentLanguage, fullTime, has, t } from '../lib/i18n.mjs';
import { fold, label } from '../lib/text.mjs';
import { get, may, rehearse } from './calls.mjs';
import { delivery } from './links.mjs';
import { act, actions, button, card, check, chip, choice, chooser, confirm, english, field, form, line, live, mend, named, notice, points, quiet, row, rows, screen, sheet, word } from './parts.mjs';

/** @typedef {import('./people.mjs').Person} Person */
/** @typedef {{ name: string, kind: string, help: string, default: string }} Switch */
/** @typedef {{ group: string, sequence: number, issued?: string, withdrawn?: boolean, pushed?: boolean, pending?: boolean, conflict?: boolean, members?: { user_id: string, name: string }[], settings?: Record<string, string> }} Config */

const EVERYBODY = 'default';
const NAME = /^[a-z0-9][a-z0-9-]*$/;
const MAX_LOGO = 8192; // policy.MaxLogo
const PNG = /^iVBORw0KGgo.*/; // in base64
const COLOURS = ['grey', 'green', 'purple', 'blue', 'red', 'orange', 'yellow']; // policy.Colours
const NETWORK_WIDE = ['sso-provider', 'login-text', 'login-logo'];

const title = (/** @type {string} */ group) => (group === EVERYBODY ? t('admin.group.default') : named(group));
const switchName = (/** @type {string} */ name) => word(`admin.switch.${name}`, name);
const hint = (/** @type {Switch} */ s) => (has(`admin.hint.${s.name}`) ? t(`admin.hint.${s.name}`) : english(s.help.replace('on or off: ', '')));
const valueWord = (/** @type {string} */ value) => (value === 'on' || value === 'off' ? t(`admin.value.${value}`) : label(value.replace(PNG, 'PNG'), 60));
const setting = (/** @type {[string, string]} */ [name, value]) => `${switchName(name)}: ${valueWord(value)}`;

/** @param {Config} c */
const summary = (c) => [c.group === EVERYBODY ? null : chip(t('admin.group.count', { n: c.members?.length ?? 0 })), Object.entries(c.settings ?? {}).map((s) => chip(setting(s), 'wait'))];

/** The node tells changes in English. For other languages the page compares the versions itself. @type {(a: Config, b: Config, table: Switch[]) => unknown} */
function differences(a, b, table) {
  const only = (/** @type {Config} */ x, /** @type {Config} */ y) => (x.members ?? []).filter((m) => !y.members?.some((o) => o.user_id === m.user_id)).map((m) => label(m.name)).join(', ');
  const value = (/** @type {Config} */ c, /** @type {Switch} */ s) => c.settings?.[s.name] ?? s.default;
  const [come, go] = [only(b, a), only(a, b)];
  return points([come && t('admin.group.come', { names: come }), go && t('admin.group.go', { names: go }),
    ...table.filter((s) => value(a, s) !== value(b, s)).map((s) => `${setting([s.name, value(a, s)])} → ${valueWord(value(b, s))}`)].filter(Boolean));
}

/** @type {(now: Config, table: Switch[], change: object) => Promise<void>} */
async function preview(now, table, change) {
  const body = { group: now.group, push: true, ...change };
  const next = await rehearse('/configs', body);
  const told = points((next.changes ?? []).map(english));
  const born = next.new && now.group !== EVERYBODY;
  const how = delivery();
  confirm(t(born ? 'admin.group.create' : 'admin.group.apply'), [
    born ? notice(t('admin.group.born', { group: label(now.group) }), next.like ? [' ', t('admin.group.like', { group: label(next.like) })] : null) : null,
    h('div', { id: 'preview' }, currentLanguage() === 'en' ? told : [differences(now, next, table), h('details', h('summary', t('admin.group.told')), told)]),
    quiet(t('admin.group.spreads')), how.el,
  ], () => how.run({ kind: 'policy', policy: body }, () => act('/configs', body).then(() => t('admin.sent'))));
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
    state.textContent = valueWord(image);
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

/** @type {(s: Switch, value: string) => { el: HTMLElement, value: () => string }} */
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
function members(now, people) {
  const inside = new Set(now.members?.map((m) => m.user_id));
  const known = new Set(people.map((p) => p.user_id));
  const boxes = [...people, ...(now.members ?? []).filter((m) => !known.has(m.user_id))].sort((a, b) => Number(inside.has(b.user_id)) - Number(inside.has(a.user_id)))
    .map((p) => ({ id: p.user_id, folded: fold(p.name), ...check(`member-${p.user_id}`, named(p.name || p.user_id), inside.has(p.user_id)) }));
  const search = line('member-search', { type: 'search', 'aria-label': t('admin.search'), placeholder: t('admin.search') });
  search.addEventListener('input', () => boxes.forEach((b) => { b.el.hidden = !b.folded.includes(fold(search.value.trim())); }));
  const moved = (/** @type {boolean} */ to) => boxes.filter((b) => b.input.checked === to && inside.has(b.id) !== to).map((b) => b.id);
  return {
    el: card(t('admin.group.members'), now.group === EVERYBODY ? quiet(t('admin.group.default.about')) : [search, h('div', { class: 'columns members' }, boxes.map((b) => b.el))]),
    change: () => ({ add: moved(true), remove: moved(false) }),
  };
}

/** @type {(now: Config, table: Switch[], versions: Config[]) => unknown} */
function history(now, table, versions) {
  if (versions.length === 0) return null;
  return card(t('admin.group.versions'), h('ul', { class: 'lines' }, versions.map((v) => h('li',
    h('span', { id: `version-${v.sequence}` }, h('span', { class: 'strong' }, t('admin.group.version', { n: v.sequence })), ' ', h('span', { class: 'quiet' }, fullTime(v.issued)),
      h('span', { class: 'row-bottom wrap' }, v.sequence === now.sequence && !now.pending ? chip(t('admin.group.in_force'), 'good') : null, summary(v))),
    may('config') && v.sequence !== now.sequence && !v.withdrawn ? form(`back-${v.sequence}`, t('admin.group.back', { n: v.sequence }), [], () => preview(now, table, { back: v.sequence }), '') : null))));
}

/** @type {(now: Config, table: Switch[], people: Person[]) => unknown} */
function editor(now, table, people) {
  const who = members(now, people);
  const switches = table.filter((s) => now.group === EVERYBODY || !NETWORK_WIDE.includes(s.name)).map((s) => ({ s, was: now.settings?.[s.name] ?? s.default })).map((x) => ({ ...x, ...control(x.s, x.was) }));
  const tak = switches.filter((x) => x.s.name.startsWith('tak-'));
  const of = (/** @type {boolean} */ plain) => h('div', { class: 'columns' }, switches.filter((x) => !tak.includes(x) && (x.s.kind === 'on_off') === plain).map((x) => x.el));
  const parts = h('fieldset', { class: 'bare stack', disabled: !may('config') }, who.el, card(t('admin.group.switches'), of(true)), card(t('admin.group.limits'), quiet(t('admin.group.limits.about')), of(false)),
    card(t('admin.group.tak'), h('div', { class: 'columns' }, tak.map((x) => x.el))));
  if (!may('config')) return parts;
  return form('policy', t('admin.group.review'), [parts], () => {
    const settings = Object.fromEntries(switches.filter((x) => x.value() !== x.was).map((x) => [x.s.name, x.value()]));
    const { add, remove } = who.change();
    if (now.sequence > 0 && add.length + remove.length + Object.keys(settings).length === 0) throw mend(t('admin.nothing'));
    return preview(now, table, { settings, add, remove });
  });
}

/** @param {string} group */
function groupScreen(group) {
  /** @type {[{ people: Person[] }, { switches: Switch[] }]} */
  let fixed;
  // That somebody has joined is no reason to paint anew, and take from the admin what was ticked.
  const load = async () => {
    fixed ??= await Promise.all([get('/network/people'), get('/configs/switches')]);
    const [policy, issued] = await Promise.all([get('/policy'), get('/configs')]);
    const its = (/** @type {Config[]} */ list) => list.filter((c) => c.group === group);
    // A new group starts with the options of default, except its tag.
    const inherited = Object.entries(policy.configs.find((/** @type {Config} */ c) => c.group === EVERYBODY)?.settings ?? {}).filter(([name]) => name !== 'tag');
    /** @type {Config} */
    const now = its(policy.configs)[0] ?? { group, sequence: 0, settings: Object.fromEntries(inherited) };
    // The next version builds on one that is out as a link, so the editor shows that one.
    const versions = its(issued.issued);
    const pending = versions[0]?.pushed && !versions[0].withdrawn && versions[0].sequence > now.sequence;
    return { now: pending ? { ...versions[0], pending } : now, versions };
  };
  return screen(title(group), live(load, ({ now, versions }) => [now.pending ? notice(t('admin.links.pending')) : null, editor(now, fixed[1].switches, fixed[0].people), history(now, fixed[1].switches, versions)]).el);
}

function newGroup() {
  const name = line('group-name', { maxlength: 64 });
  const s = sheet(t('admin.group.new'));
  s.show(form('new-group', t('admin.next'), [field(t('admin.name'), name, t('admin.group.name'))], () => {
    const group = name.value.trim().toLowerCase();
    if (!NAME.test(group)) throw mend(t('admin.group.name'));
    location.hash = `#groups/${group}`;
  }));
}

/** @param {string} group */
export function groupsScreen(group) {
  if (NAME.test(group)) return groupScreen(group);
  return screen(t('admin.nav.groups'), may('config') ? actions(button(t('admin.group.new'), newGroup, { id: 'group-new', kind: 'primary', sign: 'plus' })) : null,
    live(() => get('/policy'), (/** @type {{ configs: Config[] }} */ { configs }) => {
      const all = [configs.find((c) => c.group === EVERYBODY) ?? { group: EVERYBODY, sequence: 0 }, ...configs.filter((c) => c.group !== EVERYBODY)];
      return rows(all.map((c, i) => row(`group-${i}`, title(c.group), [summary(c), c.settings ? null : chip(t('admin.group.open'), 'good')], `#groups/${c.group}`, 'options')));
    }).el);
}
