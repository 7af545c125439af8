// @ts-check
// In the chat with a TAK gateway, texts and file names begin with their recipient's callsign.

/** @type {Map<string, string>} the chosen callsign, by open conversation */
export const addressees = new Map();

/**
 * Adds the chosen callsign to a text or file name, unless it is there already.
 * @param {string} to
 * @param {string} text
 */
export function addressed(to, text) {
  const callsign = addressees.get(to);
  return callsign && !text.startsWith(`[${callsign}] `) ? `[${callsign}] ${text}` : text;
}
