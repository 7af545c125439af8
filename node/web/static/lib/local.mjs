// @ts-check
// Small values in the browser's localStorage. None is a text, a name or a position.

/** Set once this node's card has gone to the print dialog, and once its backup was downloaded. */
export const [CARD_PRINTED, BACKUP_SAVED] = ['outrider.card', 'outrider.backup'];

/** Returns null if the browser stores nothing. @param {string} key */
export function recall(key) {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** An empty value removes the key. Without storage, nothing outlasts the page. @type {(key: string, value: string) => void} */
export function retain(key, value) {
  try {
    if (value) localStorage.setItem(key, value);
    else localStorage.removeItem(key);
  } catch { /* see above */ }
}
