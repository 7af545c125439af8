// @ts-check
// Synchronises the model's drafts with the shelf, the encrypted browser storage (shelf.mjs).
import { newKey } from '../lib/api.mjs';
import { blankDraft, changed, draftFor, on, state } from '../model.mjs';
import * as shelf from './shelf.mjs';

/**
 * By conversation, the serialised draft as of the last synchronisation.
 * @type {Map<string, string>}
 */
const synced = new Map();

const serialise = (/** @type {any} */ d) => JSON.stringify({ text: d.text, precedence: d.precedence, ttl: d.ttl, more: Object.values(d.more ?? {}).some(Boolean) ? d.more : null });
const BLANK = serialise(blankDraft());

const isShelfOwner = () => state.me?.id === shelf.holder.user;

/** Returns the stored drafts by conversation, oldest first. */
function storedDrafts() {
  /** @type {Map<string, [string, shelf.Entry][]>} */
  const all = new Map();
  for (const [id, e] of [...shelf.entries].sort(([a, x], [b, y]) => x.at - y.at || (a < b ? -1 : 1))) {
    if (e.kind === 'draft' && !e.unproven) all.set(e.to, [...all.get(e.to) ?? [], [id, e]]);
  }
  return all;
}

/**
 * Returns the shelf changes that would store the model's changed drafts, and marks those drafts as
 * synchronised. The caller must apply the changes.
 */
export function unsaved() {
  /** @type {[string, shelf.Entry | null][]} */
  const list = [];
  for (const [to, d] of isShelfOwner() ? state.drafts : []) {
    const current = serialise(d);
    if (current === (synced.get(to) ?? BLANK)) continue;
    const [id, old] = (synced.has(to) && storedDrafts().get(to)?.[0]) || [newKey(), null];
    synced.set(to, current);
    list.push([id, current === BLANK ? null : { kind: 'draft', to, at: old?.at ?? Date.now(), ...JSON.parse(current) }]);
  }
  return list;
}

export function save() {
  const list = unsaved();
  if (list.length) shelf.change(list);
}

/**
 * Loads the stored drafts into the model. Several drafts for one conversation are merged into one
 * with all their texts.
 */
export function restore() {
  if (!isShelfOwner()) return;
  save();
  const all = storedDrafts();
  for (const to of new Set([...synced.keys(), ...all.keys()])) {
    const found = all.get(to) ?? [];
    const d = { ...blankDraft(), ...found[0]?.[1], text: found.map(([, e]) => e.text).filter(Boolean).join('\n') };
    if (found.length > 1) shelf.change(found.map(([id], i) => [id, i === 0 ? /** @type {shelf.Entry} */ (d) : null]));
    if (serialise(d) === synced.get(to)) continue;
    synced.set(to, serialise(d));
    Object.assign(draftFor(to), JSON.parse(serialise(d)));
    changed('drafts');
  }
}

/** Clears the drafts from memory. The shelf restores them after the next login. */
export function forget() {
  synced.clear();
  state.drafts.clear();
}

/** Resets the synchronisation for a new user. The model has already dropped the previous user's drafts. */
export const reset = () => synced.clear();

on(['drafts', 'typed'], save);
addEventListener('pagehide', save);
