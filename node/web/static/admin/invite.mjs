// @ts-check
// Bringing people in: one, all of a spreadsheet's file, or a team by one link.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, span, t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import { label } from '../lib/text.mjs';
import { Refusal, call, is, may, rehearse } from './calls.mjs';
import { howRead } from './lists.mjs';
import { copyKey, invitationPage, printKey, qr } from './paper.mjs';
import { act, actions, check, chip, choice, chooser, explain, facts, field, form, line, mend, named, notice, points, quiet, sheet } from './parts.mjs';

/** @typedef {import('./parts.mjs').Sheet} Sheet */
/** @typedef {import('./paper.mjs').Invitation} Invitation */
/** @typedef {{ name: string, groups?: string[], guest?: boolean, known?: import('./people.mjs').Person[] }} Row */
/** @typedef {import('./lists.mjs').Reading & Row[]} List */

const BATCH = 50; // links of one call
const DAY = 86400;
const MAX_LIST = 190000; // bytes that fit into a call

/** For how long a link is good, and where it leads. */
function terms() {
  const days = choice('invite-ttl', t('admin.invite.ttl'), [2, 7, 30].map((n) => [String(n * DAY), span(n * DAY)]), String(7 * DAY));
  const address = line('invite-address');
  const more = h('details', h('summary', t('admin.invite.address')), field(t('admin.invite.address.label'), address, t('admin.invite.address.hint')));
  return {
    parts: [days.el, more],
    /** @type {(path: string, body: object) => Promise<any>} */
    issue: (path, body) => act(path, { ...body, ttl_s: Number(days.value()), addrs: address.value.split(/[\s,]+/).filter(Boolean) }).catch((cause) => {
      if (is(cause, 'loopback')) more.open = true;
      throw cause;
    }),
  };
}

/** @type {(s: Sheet, v: Invitation) => Promise<void>} */
async function showLink(s, v) {
  const page = await invitationPage(v);
  s.show(h('h3', { class: 'lead' }, named(v.name)), page.querySelector('.qr')?.cloneNode(true),
    facts([[t('admin.link.password'), h('span', { class: 'secret', id: 'link-password' }, v.password)], [t('admin.link.until'), fullTime(v.expires)]]),
    h('details', h('summary', t('admin.link.text')), h('p', { class: 'paper-link', id: 'link-text' }, v.link)),
    notice(t('admin.link.apart')), actions(printKey(s, [page]), copyKey(t('admin.link.copy'), v.link)));
}

/** @type {(s: Sheet, code: { name: string, code: string, url: string, local_url: string, expires: string }) => Promise<void>} */
async function showCode(s, code) {
  s.show(h('h3', { class: 'lead' }, named(code.name)), await qr(code.url || code.local_url), quiet(t('admin.invite.code.how')),
    facts([[t('admin.code'), h('span', { class: 'secret', id: 'door-code' }, code.code)], [t('admin.invite.code.at'), (code.url || code.local_url).split('#')[0]], [t('admin.link.until'), fullTime(code.expires)]]));
}

/** @param {import('./people.mjs').Person[]} people */
export function inviteOne(people) {
  const s = sheet(t('admin.invite'));
  const name = line('invite-name', { maxlength: 64, autocapitalize: 'words' });
  const where = choice('invite-where', t('admin.invite.where'), [['link', t('admin.invite.own')], ['code', t('admin.invite.here')]]);
  const guest = check('invite-guest', t('admin.invite.guest'));
  const back = check('invite-again', t('admin.invite.again'));
  const link = terms();
  const ofLink = h('div', guest.el, link.parts);
  back.el.hidden = true;
  where.el.addEventListener('change', () => { ofLink.hidden = where.value() !== 'link'; });
  name.addEventListener('input', () => { [back.el.hidden, back.input.checked] = [true, false]; });
  s.show(form('invite', t('admin.invite'), [field(t('admin.name'), name), back.el, where.el, ofLink], async () => {
    const who = name.value.trim().normalize();
    if (!who) throw mend(t('admin.name.missing'));
    if (where.value() === 'code') {
      // A code for somebody who lives here would give them new keys.
      if (people.some((p) => p.name.toLowerCase() === who.toLowerCase())) throw mend(t('error.exists'));
      return showCode(s, await act('/codes', { name: who }));
    }
    try {
      return await showLink(s, await link.issue('/network/users', { name: who, roles: guest.input.checked ? ['guest'] : [], again: back.input.checked }));
    } catch (cause) {
      if (is(cause, 'exists')) back.el.hidden = false;
      throw cause;
    }
  }));
}

/** A new link for somebody who has lost theirs, or their node. @param {import('./people.mjs').Person} p */
export function inviteAgain(p) {
  const s = sheet(t('admin.person.link'));
  const link = terms();
  s.show(form('invite', t('admin.person.link'), [h('p', t('admin.person.link.about', { name: label(p.name) })), link.parts],
    async () => showLink(s, await link.issue('/network/users', { name: p.state === 'invited' ? p.name : p.user_id, roles: p.guest ? ['guest'] : [], again: true }))));
}

/** A setup code for a user of this node, and otherwise an invitation that their node accepts. @param {import('./people.mjs').Person} p */
export function resetPassword(p) {
  const s = sheet(t('admin.reset'));
  const link = terms();
  s.show(form('reset', t('admin.reset'), [h('p', t('admin.reset.about', { name: label(p.name) })), link.parts[1]], async () => {
    try {
      if (!p.guest) return await showCode(s, await act('/codes', { name: p.user_id })); // a code would make a guest a member
    } catch (cause) {
      if (!is(cause, 'exists')) throw cause;
    }
    return showLink(s, await link.issue('/network/users', { name: p.user_id, roles: p.guest ? ['guest'] : [], again: true }));
  }));
}

export function inviteTeam() {
  const s = sheet(t('admin.team'));
  const name = line('team-name', { maxlength: 56 });
  const uses = line('team-uses', { inputmode: 'numeric', value: '8', maxlength: 3 });
  const link = terms();
  s.show(form('team', t('admin.team.make'), [quiet(t('admin.team.about')), field(t('admin.name'), name), field(t('admin.team.uses'), uses), link.parts], async () => {
    if (!name.value.trim()) throw mend(t('admin.name.missing'));
    const team = await link.issue('/network/teams', { name: name.value.trim(), uses: Number.parseInt(uses.value, 10) || 0 });
    await showLink(s, { ...team, name: `${team.names[0]} … ${team.names.at(-1)}` });
  }));
}

/** Has the node read a spreadsheet's file. @type {(file: File) => Promise<List>} */
export async function readList(file) {
  if (file.size > MAX_LIST) throw new Refusal('too_large');
  const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (b) => String.fromCharCode(b)).join('');
  const { rows, ...reading } = await call('POST', '/admin/list', { file: btoa(bytes) });
  return Object.assign(rows, reading);
}

export function inviteList() {
  const s = sheet(t('admin.list'));
  s.show(h('p', t('admin.list.about')), h('pre', { class: 'sample', lang: 'en' }, 'Name,Groups,Role\nbravo,convoy,\nAnna Haas,medics,guest'),
    chooser('list-file', t('admin.list.choose'), async ([file]) => planList(s, await readList(file))));
}

/** Who of a list is not in their groups yet. @param {Row[]} list */
function missing(list) {
  /** @type {Map<string, Row[]>} */
  const groups = new Map();
  for (const r of list) {
    for (const g of (r.groups ?? []).filter((name) => !r.known?.[0].groups?.includes(name))) groups.set(g, [...groups.get(g) ?? [], r]);
  }
  return groups;
}

/** @type {(s: Sheet, list: List) => Promise<void>} */
async function planList(s, list) {
  const twin = list.find((r) => (r.known?.length ?? 0) > 1);
  if (twin) throw mend(t('admin.list.twins', { name: label(twin.name) }));
  const groups = missing(list);
  if (groups.size > 0 && !may('config')) throw mend(t('admin.list.no_groups'));
  const warnings = [];
  for (const group of groups.keys()) {
    const seen = await rehearse('/configs', { group, push: true });
    if (seen.new) warnings.push(notice(t('admin.group.born', { group: label(group) }), seen.like ? [' ', t('admin.group.like', { group: label(seen.like) })] : null));
  }
  const link = terms();
  const fresh = list.filter((r) => !r.known);
  s.show(form('list', t('admin.list.make'), [h('p', { class: 'strong' }, t('admin.list.count', { fresh: fresh.length, known: list.length - fresh.length })), howRead(list), warnings,
    points(list.map((r) => [named(r.name), ' ', r.known ? chip(t(`admin.state.${r.known[0].state}`), 'good') : null, r.guest ? chip(t('admin.guest')) : null, (r.groups ?? []).map((g) => chip(named(g)))])),
    link.parts], () => issueList(s, list, link.issue)));
}

/**
 * Makes the links in batches. Whatever stops it, those that were made can be printed; the same file then goes on.
 * @param {Sheet} s
 * @param {Row[]} list
 * @param {(path: string, body: object) => Promise<any>} issue
 */
async function issueList(s, list, issue) {
  const fresh = list.filter((r) => !r.known);
  const ids = new Map(list.map((r) => [r, r.known?.[0].user_id]));
  const pages = [];
  const status = h('p', { role: 'status' });
  const bar = h('progress', { class: 'bar', max: fresh.length, 'aria-label': t('admin.list') });
  let stopped = null;
  try {
    for (let at = 0; at < fresh.length; at += BATCH) {
      if (!s.el.open) return;
      touched();
      const batch = fresh.slice(at, at + BATCH);
      const { users } = await issue('/network/users/batch', { people: batch.map((r) => ({ name: r.name, guest: r.guest })) });
      for (const [i, r] of batch.entries()) ids.set(r, users[i].user_id);
      for (const made of users) pages.push(await invitationPage(made));
      if (at === 0) s.show(status, bar);
      bar.value = pages.length;
      replace(status, t('admin.list.made', { n: pages.length, all: fresh.length }));
    }
    for (const [group, members] of missing(list)) await act('/configs', { group, push: true, add: members.map((r) => ids.get(r)) });
  } catch (cause) {
    if (pages.length === 0) throw cause;
    stopped = h('p', { class: 'error', role: 'alert' }, h('span', explain(cause), ' ', t('admin.list.stopped')));
  }
  s.show(h('p', { class: 'strong', id: 'list-done' }, t('admin.list.made', { n: pages.length, all: fresh.length })), stopped,
    pages.length ? [notice(t('admin.list.print'), ' ', t('admin.link.apart')), actions(printKey(s, pages))] : null);
}
