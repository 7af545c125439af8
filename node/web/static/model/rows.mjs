// @ts-check
// The list of conversations, with one row for each. Events update the list one row at a time.
import { changed, state } from './state.mjs';

/** @typedef {import('./state.mjs').Row} Row */

/** @param {Row} c */
const time = (c) => Date.parse(c.last?.sent ?? '') || 0;

/**
 * Inserts or updates a row, keeping the order: pinned rows first, then newest first.
 * @param {Row} row
 * @param {boolean} [newest] a message has just arrived, so the row goes first whatever its sender's clock says
 */
export function putRow(row, newest = false) {
  const rows = state.conversations;
  if (!rows) return;
  const i = rows.findIndex((c) => c.id === row.id);
  if (i >= 0 && !newest && !rows[i].pinned === !row.pinned) rows[i] = row;
  else {
    if (i >= 0) rows.splice(i, 1);
    const next = rows.findIndex((c) => (Boolean(c.pinned) === Boolean(row.pinned) ? newest || time(c) <= time(row) : row.pinned));
    rows.splice(next < 0 ? rows.length : next, 0, row);
  }
  changed('conversations');
}

/** Updates the rows with the users' current names. */
export function rename() {
  const names = new Map((state.users ?? []).map((/** @type {import('./state.mjs').Person} */ u) => [u.id, u.name]));
  state.conversations?.forEach((c, i, rows) => {
    const name = names.get(c.with?.id);
    if (name && name !== c.with.name) rows[i] = { ...c, with: { ...c.with, name } };
  });
  changed('conversations');
}

/**
 * Returns the row of the conversation whose address is `to`, or null if the conversation has no
 * message yet. An address names a direct chat or a room; see lib/conversation.mjs.
 * @param {string} to
 */
export const conversationIn = (to) => state.conversations?.find((c) => c.in === to) ?? null;

/**
 * Counts a conversation's unread messages that call for attention. That is all of them, except in a
 * muted conversation, for which the node supplies the count (`c.loud`). A conversation that the
 * user has marked as unread counts as at least one.
 * @param {Row} c
 */
export const loud = (c) => Number(c.muted ? c.loud : c.unread) || Number(c.marked_unread === true);

export const unread = () => (state.conversations ?? []).reduce((n, c) => n + loud(c), 0);
