// @ts-check
// The Updates screen. An admin uploads and signs a new version here, the mesh distributes it, and
// the rollout begins when the admin starts it.
import { h } from '../lib/dom.mjs';
import { bytes, fullTime, t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import { label } from '../lib/text.mjs';
import { call, get, mayAll } from './calls.mjs';
import { act, actions, button, card, chip, chooser, confirm, done, facts, field, form, line, live, mend, named, progress, quiet, screen, sheet, word } from './parts.mjs';

/** @typedef {{ arch: string, sha256: string, size: number, version?: string }} Program */
/** @typedef {{ arch: string, from: string, packed_bytes: number }} Delta */
/** @typedef {{ version: string, signed: string, state: string, programs: Program[], deltas?: Delta[] }} Update */

const programList = (/** @type {Program[]} */ list) => facts(list.map((p) => [label(p.arch), [bytes(p.size), ' ', h('code', p.sha256)]]));

const deltaLine = (/** @type {Delta} */ d) => h('p', t('admin.update.delta', { arch: label(d.arch), version: label(d.from), size: bytes(d.packed_bytes) }));

/**
 * Returns the request that signs uploads as a version. Those of other versions are the bases of
 * deltas, unless none has that version: the node then reports the mismatch.
 * @param {Program[]} uploads
 * @param {string} version
 */
function offer(uploads, version) {
  const hashes = uploads.map((p) => p.sha256);
  const programs = uploads.filter((p) => p.version === version).map((p) => p.sha256);
  if (!programs.length) return { version, programs: hashes };
  return { version, programs, from: hashes.filter((hash) => !programs.includes(hash)) };
}

/** The request's field for each file of a release that is not a program. */
const SIGNED_FILES = new Map([['SHA256SUMS', 'checksums'], ['SHA256SUMS.minisig', 'checksums_signature']]);

function showUploadDialog() {
  const dialog = sheet(t('admin.update.new'));
  dialog.show(h('p', t('admin.update.new.about')), h('p', t('admin.update.signed')), h('p', t('admin.update.earlier')), chooser('update-files', t('admin.update.choose'), async (files) => {
    /** @type {Program[]} */
    const list = [];
    /** @type {Record<string, string>} */
    const signed = {};
    for (const file of files) {
      touched();
      const key = SIGNED_FILES.get(file.name);
      if (key) signed[key] = await file.text();
      else list.push(await call('POST', '/updates/programs', file));
    }
    const version = line('update-version', { maxlength: 64 });
    dialog.show(form('update', t('admin.update.sign'), [h('p', t('admin.update.compare')), programList(list), field(t('admin.version'), version, t('admin.update.version'))], async () => {
      if (!version.value.trim()) throw mend(t('admin.update.version'));
      await act('/updates', { ...offer(list, version.value.trim()), ...signed });
      done(t('admin.sent'));
    }));
  }, { multiple: true }));
}

/** @param {{ update?: Update, nodes: import('./nodes.mjs').ListedNode[] }} all */
function renderRollout({ update, nodes }) {
  if (!update) return quiet(t('admin.update.none'));
  const version = label(update.version);
  const start = () => confirm(t('admin.update.start'), [h('p', t('admin.update.start.about', { version }))], () => act('/updates/start', { version: update.version }).then(() => t('admin.sent')));
  const stop = () => confirm(t('admin.update.stop'), [h('p', t('admin.update.stop.about'))], () => act('/updates/stop').then(() => t('admin.sent')));
  const rolloutButton = update.state === 'running' ? button(t('admin.update.stop'), stop, { id: 'update-stop', kind: 'danger', sign: 'stop' }) : button(t('admin.update.start'), start, { id: 'update-start', kind: 'primary' });
  return [card(`${t('admin.version')} ${version}`, h('p', { class: 'row-bottom wrap', id: 'update-state' }, chip(word(`admin.rollout.${update.state}`, update.state), update.state === 'done' ? 'good' : 'wait'), fullTime(update.signed)),
    programList(update.programs), ...(update.deltas ?? []).map(deltaLine), mayAll() && update.state !== 'done' ? actions(rolloutButton) : null),
  card(t('admin.nav.nodes'), h('ul', { class: 'lines', id: 'update-nodes' }, nodes.map((n) => h('li',
    h('span', h('span', { class: 'strong' }, named(n.name)), ' ', h('span', { class: 'quiet' }, label(n.report?.version, 40))), h('div', n.update ? progress(n.update) : chip(t('admin.node.no_report')))))))];
}

export const updatesScreen = () => screen(t('admin.nav.updates'),
  mayAll() ? actions(button(t('admin.update.new'), showUploadDialog, { id: 'update-new', sign: 'plus' })) : null, live(() => get('/nodes'), renderRollout).el);
