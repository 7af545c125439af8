// @ts-check
// The Nodes screen: every node of the network, with the status that it last reported.
import { h } from '../lib/dom.mjs';
import { ago, bytes, fullTime, now, number, span, t } from '../lib/i18n.mjs';
import { label, withoutCommands } from '../lib/text.mjs';
import { get, may, mayAll } from './calls.mjs';
import { captureActions, lockChip, noteShown } from './capture.mjs';
import { showCard } from './card.mjs';
import { coreAccess, delivery } from './links.mjs';
import { lossForm, preview } from './lost.mjs';
import { act, actions, button, chip, confirm, done, english, facts, field, form, handbookLink, line, live, mend, named, points, progress, quiet, row, rows, screen, sheet, word } from './parts.mjs';

/** @typedef {{ state: string, why?: string }} Progress */
/** @typedef {{ id: string, severity: string, sentence?: string, cure?: string }} Finding */
/**
 * @typedef {{ at: string, version: string, arch: string, free_bytes: number, store_percent: number, clock: string, clock_ahead_s: number,
 *   power: string, battery_percent?: number, findings: Finding[], neighbours?: string[], pushed: Record<string, string> }} Report
 */
/** @typedef {{ id: string, name: string, self: boolean, last_seen?: string, ends?: string, ended: boolean, report?: Report, settings?: Progress, update?: Progress }} ListedNode */

const MAX_CLOCK_OFFSET_S = 120;
const LOW_BATTERY = 20; // percent
const SILENT_MS = 2 * 86400e3;

const percent = (/** @type {number} */ n) => number(n / 100, { style: 'percent' });
const clockOffsetText = (/** @type {Report} */ r) => (Math.abs(r.clock_ahead_s) > MAX_CLOCK_OFFSET_S ? t('admin.node.clock_off', { span: span(Math.abs(r.clock_ahead_s)) }) : '');
/** A fix that needs a shell is left to the node's operator. */
const cure = (/** @type {string} */ text) => (withoutCommands(text) === text ? english(text) : [t('admin.operator'), handbookLink('health')]);
const power = (/** @type {Report} */ r) => [word(`admin.power.${r.power}`, r.power), r.battery_percent === undefined ? null : ` ${percent(r.battery_percent)}`];

/**
 * Lists a node's problems for display.
 * @param {ListedNode} n @returns {{ words: unknown, detail?: unknown, tone: string }[]}
 */
export function problems(n) {
  const r = n.report;
  const problemIf = (/** @type {unknown} */ words, tone = 'bad') => (words ? [{ words, tone }] : []);
  const failed = (/** @type {string} */ what, /** @type {Progress | undefined} */ p) => problemIf(p && ['back', 'refused'].includes(p.state) && !['undone', 'not_newer', 'installed'].includes(p.why ?? '') && `${what}: ${t(`admin.progress.${p.state}`)}`);
  return [
    problemIf(n.ended && t('admin.state.ended')),
    problemIf(r && clockOffsetText(r)),
    problemIf(r && (r.power === 'undervoltage' || (r.power === 'battery' && (r.battery_percent ?? 100) <= LOW_BATTERY)) && power(r)),
    failed(t('admin.node.settings'), n.settings), failed(t('admin.nav.updates'), n.update),
    (r?.findings ?? []).map((f) => ({ words: english(f.id.replaceAll('-', ' ')), detail: f.sentence && english(f.sentence), tone: f.severity === 'fault' ? 'bad' : 'wait' })),
    problemIf(n.last_seen && now() - Date.parse(n.last_seen) > SILENT_MS && `${t('admin.node.seen')}: ${fullTime(n.last_seen)}`, 'wait'),
  ].flat();
}

/** @param {ListedNode} n */
function statusChips(n) {
  const r = n.report;
  return [n.self ? chip(t('admin.here'), 'good') : h('span', n.last_seen ? ago(n.last_seen) : t('admin.node.never')), chip(r ? label(r.version, 40) : t('admin.node.no_report')),
    r?.power === 'battery' && (r.battery_percent ?? 100) > LOW_BATTERY ? chip(power(r)) : null, lockChip(r), problems(n).map((p) => chip(p.words, p.tone))];
}

/** @param {ListedNode} n */
function nodeDetails(n) {
  const r = n.report;
  return [facts([[t('admin.id'), h('code', n.id)], [t('admin.node.seen'), n.last_seen && fullTime(n.last_seen)], [t('admin.node.ends'), n.ends && fullTime(n.ends)],
    [t('admin.node.reported'), r && fullTime(r.at)], [t('admin.version'), r && label(`${r.version} (${r.arch})`)],
    [t('admin.node.disk'), r && t('admin.node.disk.is', { free: bytes(r.free_bytes), used: percent(r.store_percent) })],
    [t('admin.node.clock'), r && [word(`admin.clock.${r.clock}`, r.clock), ' ', clockOffsetText(r)]], [t('admin.node.power'), r && power(r)],
    [t('admin.node.settings'), n.settings && progress(n.settings)]]),
  r?.findings.length ? points(r.findings.map((f) => [h('code', label(f.id)), ' ', english(f.sentence ?? ''), ' ', cure(f.cure ?? '')])) : null];
}

/** @param {ListedNode} n */
export function showRename(n) {
  const name = line('node-name', { value: n.name, maxlength: 64 });
  sheet(t('admin.node.rename')).show(form('rename', t('admin.node.rename'), [field(t('admin.name'), name)],
    () => act('/nodes/name', { node: n.id, name: name.value.trim() }).then(() => done(t(n.self ? 'admin.done' : 'admin.sent')))));
  name.select();
}

/** @type {(n: ListedNode, keys: string[]) => void} */
function showSettings(n, keys) {
  const lines = keys.map((key, i) => {
    // The node reports the value in TOML syntax, with quotes. The form shows and sends it without
    // them.
    const was = (n.report?.pushed[key] ?? '').replace(/^"(.*)"$/, '$1');
    return { key, was, input: line(`setting-${i}`, { name: key, value: was }) };
  });
  const headingOf = (/** @type {string} */ key) => key.slice(0, Math.max(0, key.indexOf('.')));
  // Group the settings by section, as in outrider.toml.
  const sections = [...new Set(keys.map(headingOf))].map((heading) => {
    const sectionLines = lines.filter((l) => headingOf(l.key) === heading);
    const fields = sectionLines.map((l) => field(english(l.key), l.input));
    return heading ? h('details', { open: sectionLines.some((l) => l.was) }, h('summary', english(heading)), fields) : fields;
  });
  const deliveryChoice = delivery();
  sheet(t('admin.node.settings')).show(form('settings', t('admin.node.push'), [h('p', t('admin.node.settings.about', { name: label(n.name) })), sections, deliveryChoice.el], async () => {
    const changed = lines.map((l) => ({ ...l, now: l.input.value.trim() })).filter((l) => l.now !== l.was);
    if (changed.length === 0) throw mend(t('admin.nothing'));
    const body = { node: n.id, set: Object.fromEntries(changed.filter((l) => l.now).map((l) => [l.key, l.now])), reset: changed.filter((l) => !l.now).map((l) => l.key) };
    const words = await deliveryChoice.run({ kind: 'settings', ...body }, () => act('/nodes/settings', body).then(() => t('admin.sent')));
    if (words) done(words);
  }));
}

/** @type {(first: ListedNode, keys: string[]) => void} */
export function showNode(first, keys) {
  let n = first;
  noteShown(n.id);
  const name = label(n.name);
  const deliveryChoice = delivery(true);
  const revoke = async () => confirm(t('admin.revoke'), [h('p', t('admin.node.revoke.about', { name })), await preview({ node: n.id, keep_user: true }), deliveryChoice.el],
    () => deliveryChoice.run({ kind: 'revocation', node: n.id }, () => act('/network/revocations', { kind: 'node', who: n.id }).then(() => t('admin.revoke.done', { name }))), true);
  const load = async () => {
    n = (await get('/nodes')).nodes.find((/** @type {ListedNode} */ x) => x.id === first.id) ?? n;
    return n;
  };
  sheet(named(n.name)).show(live(load, nodeDetails).el, form('ask-one', t('admin.node.ask_one'), [], () => act('/nodes/ask', { node: n.id }), ''), form('node-card', t('admin.card'), [], () => showCard(n), ''), actions(
    mayAll() ? [button(t('admin.node.rename'), () => showRename(n), { id: 'node-rename' }), button(t('admin.node.settings'), () => showSettings(n, keys), { id: 'node-settings', sign: 'settings' }),
      button(t('admin.links.kind.core'), () => coreAccess(n), { id: 'node-core' })] : null,
    may('revoke') && !n.self ? button(t('admin.revoke'), revoke, { id: 'node-revoke', kind: 'danger', sign: 'blocked' }) : null),
  may('revoke') && !n.self ? lossForm('node-lost', t('admin.node.lost'), { node: n.id }) : null);
}

export const askAll = (kind = 'primary') => form('ask', t('admin.node.ask'), [quiet(t('admin.node.ask.about'))], () => act('/nodes/ask').then(() => done(t('admin.sent'))), kind);

export const nodesScreen = () => screen(t('admin.nav.nodes'), askAll(),
  // Including the current minute in the result forces a repaint each minute, which updates the
  // ages.
  live(async () => ({ ...await get('/nodes'), minute: new Date().getMinutes() }),
    (/** @type {{ nodes: ListedNode[], pushable: string[] }} */ all) => rows(all.nodes.map((n) => row(`node-${n.id}`, named(n.name), statusChips(n), () => showNode(n, all.pushable), 'node')))).el, captureActions());
