// @ts-check
// Keeps the model's drafts and the shelf's the same.
import { newKey } from '../lib/api.mjs';
import { blankDraft, changed, draftFor, on, state } from '../model.mjs';
import * as shelf from './shelf.mjs';

/** @type {Map<string, string>} each draft as both had it last */
const agreed = new Map();

const form = (/** @type {any} */ d) => JSON.stringify({ text: d.text, precedence: d.precedence, ttl: d.ttl, more: Object.values(d.more ?? {}).some(Boolean) ? d.more : null });
const BLANK = form(blankDraft());

const mine = () => state.me?.id === shelf.holder.user;

/** The drafts on the shelf by conversation, the oldest first. */
function shelved() {
  /** @type {Map<string, [string, shelf.Entry][]>} */
  const all = new Map();
  for (const [id, e] of [...shelf.entries].sort(([a, x], [b, y]) => x.at - y.at || (a < b ? -1 : 1))) {
    if (e.kind === 'draft' && !e.unproven) all.set(e.to, [...all.get(e.to) ?? [], [id, e]]);
  }
  return all;
}

/** What the shelf must change to have the model's drafts. The caller does it. */
export function unsaved() {
  /** @type {[string, shelf.Entry | null][]} */
  const list = [];
  for (const [to, d] of mine() ? state.drafts : []) {
    const now = form(d);
    if (now === (agreed.get(to) ?? BLANK)) continue;
    const [id, old] = (agreed.has(to) && shelved().get(to)?.[0]) || [newKey(), null];
    agreed.set(to, now);
    list.push([id, now === BLANK ? null : { kind: 'draft', to, at: old?.at ?? Date.now(), ...JSON.parse(now) }]);
  }
  return list;
}

export function save() {
  const list = unsaved();
  if (list.length) shelf.change(list);
}

/** Takes the shelf's drafts. Two for one conversation, begun apart, become one with both texts. */
export function restore() {
  if (!mine()) return;
  save();
  const all = shelved();
  for (const to of new Set([...agreed.keys(), ...all.keys()])) {
    const found = all.get(to) ?? [];
    const d = { ...blankDraft(), ...found[0]?.[1], text: found.map(([, e]) => e.text).filter(Boolean).join('\n') };
    if (found.length > 1) shelf.change(found.map(([id], i) => [id, i === 0 ? /** @type {shelf.Entry} */ (d) : null]));
    if (form(d) === agreed.get(to)) continue;
    agreed.set(to, form(d));
    Object.assign(draftFor(to), JSON.parse(form(d)));
    changed('drafts');
  }
}

/** Forgets what the shelf gives back after the next login. */
export function forget() {
  agreed.clear();
  state.drafts.clear();
}

/** Another user's drafts are gone from the model already. */
export const reset = () => agreed.clear();

on(['drafts', 'typed'], save);
addEventListener('pagehide', save);
