// @ts-check
// Dialogs that invite users: one person, everyone in a spreadsheet file, or a team through one
// link. Also the password reset, which issues a new code or link.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, span, t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import { label } from '../lib/text.mjs';
import { Refusal, call, is, may, mayAll, rehearse } from './calls.mjs';
import { howRead } from './lists.mjs';
import { copyKey, invitationPage, printKey, qr } from './paper.mjs';
import { act, actions, check, chip, choice, chooser, explain, facts, field, form, line, mend, named, notice, points, quiet, sheet } from './parts.mjs';

/** @typedef {import('./parts.mjs').Sheet} Sheet */
/** @typedef {import('./paper.mjs').Invitation} Invitation */
/** @typedef {{ name: string, groups?: string[], guest?: boolean, known?: import('./people.mjs').Person[] }} Row */
/** @typedef {import('./lists.mjs').Reading & Row[]} List */

const BATCH_SIZE = 50; // join links per request
const DAY_S = 86400;
const MAX_LIST_BYTES = 190000; // the most that fits into one request

/**
 * Builds the fields for a join link's lifetime, addresses and grant. The returned function `issue` sends a
 * request that includes the fields' values.
 */
function linkOptions() {
  const days = choice('invite-ttl', t('admin.invite.ttl'), [2, 7, 30].map((n) => [String(n * DAY_S), span(n * DAY_S)]), String(7 * DAY_S));
  const address = line('invite-address');
  const more = h('details', h('summary', t('admin.invite.address')), field(t('admin.invite.address.label'), address, t('admin.invite.address.hint')));
  const operate = check('invite-operate', t('admin.invite.operate'), true);
  return {
    parts: [mayAll() && operate.el, days.el, more],
    addressField: more,
    operateField: operate.el,
    /** @type {(path: string, body: object) => Promise<any>} */
    issue: (path, body) => act(path, { no_operate: !operate.input.checked, ...body, ttl_s: Number(days.value()), addrs: address.value.split(/[\s,]+/).filter(Boolean) }).catch((cause) => {
      if (is(cause, 'loopback')) more.open = true;
      throw cause;
    }),
  };
}

/** @type {(s: Sheet, v: Invitation) => Promise<void>} */
async function showLink(dialog, invitation) {
  const page = await invitationPage(invitation);
  dialog.show(h('h3', { class: 'lead' }, named(invitation.name)), page.querySelector('.qr')?.cloneNode(true),
    quiet(t('admin.link.how')),
    h('details', { id: 'link-secret' }, h('summary', t('admin.link.password')), h('p', { class: 'secret', id: 'link-password' }, invitation.password)),
    h('details', h('summary', t('admin.link.text')), h('p', { class: 'paper-link', id: 'link-text' }, invitation.link)),
    facts([[t('admin.link.until'), fullTime(invitation.expires)]]),
    notice(t('admin.link.apart')), actions(printKey(dialog, [page]), copyKey(t('admin.link.copy'), invitation.link)));
}

/** @type {(s: Sheet, code: { name: string, code: string, url: string, local_url: string, expires: string }) => Promise<void>} */
async function showCode(dialog, code) {
  dialog.show(h('h3', { class: 'lead' }, named(code.name)), await qr(code.url || code.local_url), quiet(t('admin.invite.code.how')),
    facts([[t('admin.code'), h('span', { class: 'secret', id: 'door-code' }, code.code)], [t('admin.invite.code.at'), (code.url || code.local_url).split('#')[0]], [t('admin.link.until'), fullTime(code.expires)]]));
}

/** @param {import('./people.mjs').Person[]} people */
export function inviteOne(people) {
  const dialog = sheet(t('admin.invite'));
  const name = line('invite-name', { maxlength: 64, autocapitalize: 'words' });
  const where = choice('invite-where', t('admin.invite.where'), [['link', t('admin.invite.own')], ['code', t('admin.invite.here')]]);
  const guest = check('invite-guest', t('admin.invite.guest'));
  const reinvite = check('invite-again', t('admin.invite.again'));
  const link = linkOptions();
  const linkFields = h('div', guest.el, link.parts);
  reinvite.el.hidden = true;
  where.el.addEventListener('change', () => { linkFields.hidden = where.value() !== 'link'; });
  guest.input.addEventListener('change', () => { link.operateField.hidden = guest.input.checked; });
  name.addEventListener('input', () => {
    reinvite.el.hidden = true;
    reinvite.input.checked = false;
  });
  dialog.show(form('invite', t('admin.invite'), [field(t('admin.name'), name), reinvite.el, where.el, linkFields], async () => {
    const userName = name.value.trim().normalize();
    if (!userName) throw mend(t('admin.name.missing'));
    if (where.value() === 'code') {
      // A setup code for an existing user of this node would replace that user's keys.
      if (people.some((p) => p.name.toLowerCase() === userName.toLowerCase())) throw mend(t('error.exists'));
      return showCode(dialog, await act('/codes', { name: userName }));
    }
    try {
      return await showLink(dialog, await link.issue('/network/users', { name: userName, roles: guest.input.checked ? ['guest'] : [], again: reinvite.input.checked }));
    } catch (cause) {
      if (is(cause, 'exists')) reinvite.el.hidden = false;
      throw cause;
    }
  }));
}

/**
 * Issues a new join link for a user who has lost the link or the node.
 * @param {import('./people.mjs').Person} p
 */
export function inviteAgain(p) {
  const dialog = sheet(t('admin.person.link'));
  const link = linkOptions();
  link.operateField.hidden = Boolean(p.guest);
  dialog.show(form('invite', t('admin.person.link'), [h('p', t('admin.person.link.about', { name: label(p.name) })), link.parts],
    async () => showLink(dialog, await link.issue('/network/users', { name: p.state === 'invited' ? p.name : p.user_id, roles: p.guest ? ['guest'] : [], again: true }))));
}

/**
 * Shows the dialog that resets a user's password. A user of this node gets a setup code. A guest,
 * or a user of another node, gets a join link for that user's node to accept. It grants no operation.
 * @param {import('./people.mjs').Person} p
 */
export function resetPassword(p) {
  const dialog = sheet(t('admin.reset'));
  const link = linkOptions();
  dialog.show(form('reset', t('admin.reset'), [h('p', t('admin.reset.about', { name: label(p.name) })), link.addressField], async () => {
    try {
      if (!p.guest) return await showCode(dialog, await act('/codes', { name: p.user_id })); // a code would make a guest a member
    } catch (cause) {
      if (!is(cause, 'exists')) throw cause;
    }
    return showLink(dialog, await link.issue('/network/users', { name: p.user_id, roles: p.guest ? ['guest'] : [], again: true, no_operate: true }));
  }));
}

export function inviteTeam() {
  const dialog = sheet(t('admin.team'));
  const name = line('team-name', { maxlength: 56 });
  const uses = line('team-uses', { inputmode: 'numeric', value: '8', maxlength: 3 });
  const link = linkOptions();
  dialog.show(form('team', t('admin.team.make'), [quiet(t('admin.team.about')), field(t('admin.name'), name), field(t('admin.team.uses'), uses), link.parts], async () => {
    if (!name.value.trim()) throw mend(t('admin.name.missing'));
    const team = await link.issue('/network/teams', { name: name.value.trim(), uses: Number.parseInt(uses.value, 10) || 0 });
    await showLink(dialog, { ...team, name: `${team.names[0]} … ${team.names.at(-1)}` });
  }));
}

/**
 * Has the node parse a spreadsheet file, and returns the rows with details of how the file was
 * read.
 * @type {(file: File) => Promise<List>}
 */
export async function readList(file) {
  if (file.size > MAX_LIST_BYTES) throw new Refusal('too_large');
  const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (b) => String.fromCharCode(b)).join('');
  const { rows, ...reading } = await call('POST', '/admin/list', { file: btoa(bytes) });
  return Object.assign(rows, reading);
}

export function inviteList() {
  const dialog = sheet(t('admin.list'));
  dialog.show(h('p', t('admin.list.about')), h('pre', { class: 'sample', lang: 'en' }, 'Name,Groups,Role\nbravo,convoy,\nAnna Haas,medics,guest'),
    chooser('list-file', t('admin.list.choose'), async ([file]) => planList(dialog, await readList(file))));
}

/**
 * Maps each security group to the spreadsheet rows that name the group and whose users are not its
 * members yet.
 * @param {Row[]} list
 */
function membershipsToAdd(list) {
  /** @type {Map<string, Row[]>} */
  const groups = new Map();
  for (const r of list) {
    for (const g of (r.groups ?? []).filter((name) => !r.known?.[0].groups?.includes(name))) groups.set(g, [...groups.get(g) ?? [], r]);
  }
  return groups;
}

/**
 * Shows what importing the list would do, with a button that starts the import.
 * @type {(s: Sheet, list: List) => Promise<void>}
 */
async function planList(dialog, list) {
  const ambiguous = list.find((r) => (r.known?.length ?? 0) > 1);
  if (ambiguous) throw mend(t('admin.list.twins', { name: label(ambiguous.name) }));
  const groups = membershipsToAdd(list);
  if (groups.size > 0 && !may('config')) throw mend(t('admin.list.no_groups'));
  const warnings = [];
  for (const group of groups.keys()) {
    const dryRun = await rehearse('/configs', { group, push: true });
    if (dryRun.new) warnings.push(notice(t('admin.group.born', { group: label(group) }), dryRun.like ? [' ', t('admin.group.like', { group: label(dryRun.like) })] : null));
  }
  const link = linkOptions();
  const newUsers = list.filter((r) => !r.known);
  dialog.show(form('list', t('admin.list.make'), [h('p', { class: 'strong' }, t('admin.list.count', { fresh: newUsers.length, known: list.length - newUsers.length })), howRead(list), warnings,
    points(list.map((r) => [named(r.name), ' ', r.known ? chip(t(`admin.state.${r.known[0].state}`), 'good') : null, r.guest ? chip(t('admin.guest')) : null, (r.groups ?? []).map((g) => chip(named(g)))])),
    link.parts], () => issueList(dialog, list, link.issue)));
}

/**
 * Issues the join links in batches, then adds the users to their groups. After a failure, the links
 * issued so far can still be printed, and importing the same file again continues with the rest.
 * @param {Sheet} dialog
 * @param {Row[]} list
 * @param {(path: string, body: object) => Promise<any>} issue
 */
async function issueList(dialog, list, issue) {
  const newUsers = list.filter((r) => !r.known);
  const ids = new Map(list.map((r) => [r, r.known?.[0].user_id]));
  const pages = [];
  const status = h('p', { role: 'status' });
  const bar = h('progress', { class: 'bar', max: newUsers.length, 'aria-label': t('admin.list') });
  let failureNotice = null;
  try {
    for (let at = 0; at < newUsers.length; at += BATCH_SIZE) {
      if (!dialog.el.open) return;
      touched();
      const batch = newUsers.slice(at, at + BATCH_SIZE);
      const { users } = await issue('/network/users/batch', { people: batch.map((r) => ({ name: r.name, guest: r.guest })) });
      for (const [i, r] of batch.entries()) ids.set(r, users[i].user_id);
      for (const made of users) pages.push(await invitationPage(made));
      if (at === 0) dialog.show(status, bar);
      bar.value = pages.length;
      replace(status, t('admin.list.made', { n: pages.length, all: newUsers.length }));
    }
    for (const [group, members] of membershipsToAdd(list)) await act('/configs', { group, push: true, add: members.map((r) => ids.get(r)) });
  } catch (cause) {
    if (pages.length === 0) throw cause;
    failureNotice = h('p', { class: 'error', role: 'alert' }, h('span', explain(cause), ' ', t('admin.list.stopped')));
  }
  dialog.show(h('p', { class: 'strong', id: 'list-done' }, t('admin.list.made', { n: pages.length, all: newUsers.length })), failureNotice,
    pages.length ? [notice(t('admin.list.print'), ' ', t('admin.link.apart')), actions(printKey(dialog, pages))] : null);
}
