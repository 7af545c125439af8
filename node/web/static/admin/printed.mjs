// @ts-check
// Remembers in this browser that this node's card went to the print dialog. The node cannot know that.
const KEY = 'outrider.card';

export function cardPrinted() {
  try {
    return localStorage.getItem(KEY) !== null;
  } catch {
    return false; // storage is off
  }
}

export function noteCardPrinted() {
  try {
    localStorage.setItem(KEY, 'printed');
  } catch { /* storage is off: the checklist's item stays open */ }
}
