// @ts-check
// API calls and types for a conversation's saved files, which the API calls its drawer.
import { ApiError, call, headersFor, refusal } from '../lib/api.mjs';

/**
 * @typedef {{id: string, in: string, folder: string, name: string, text?: string, by_name: string, saved: string,
 *   file?: {size: number, have: number, total: number, complete: boolean}}} Entry
 * @typedef {{in: string, folders: string[], entries: Entry[], keep_days: number, policy_days: number, may_change: boolean}} Drawer
 */

/** @type {(to: string) => Promise<Drawer>} */
export const list = (to) => call('GET', `/drawer?${new URLSearchParams({ in: to })}`);

/** @type {(verb: 'save' | 'move' | 'remove' | 'folder' | 'keep', body: object) => Promise<any>} */
export const change = (verb, body) => call('POST', `/drawer/${verb}`, { body });

/** Returns the download URL of a saved entry. */
export const address = (/** @type {Entry} */ e) => `/v1/drawer/files/${encodeURIComponent(e.id)}?${new URLSearchParams({ in: e.in })}`;

/**
 * Uploads a file into a folder, without a timeout. `once` is the request's idempotency key.
 * @type {(to: string, folder: string, file: File, once: string) => Promise<void>}
 */
export async function put(to, folder, file, once) {
  const response = await fetch(`/v1/drawer/files?${new URLSearchParams({ in: to, folder, name: file.name })}`, {
    method: 'POST', body: file, redirect: 'error', headers: { ...headersFor(''), 'Idempotency-Key': once },
  }).catch((cause) => { throw new ApiError(0, 'unreachable', String(cause)); });
  if (!response.ok) throw refusal(response.status, await response.json().catch(() => null), null);
}
