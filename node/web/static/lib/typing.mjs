// @ts-check
// What keys and the clipboard mean in a message field.

/**
 * Enter sends from a physical keyboard. On a touch screen it starts a new line, since there is no
 * other way to type one. Ctrl+Enter or Cmd+Enter sends everywhere.
 * @param {HTMLTextAreaElement} field
 * @param {() => void} send
 */
export function sendOnEnter(field, send) {
  let touched = false; // a laptop's touch screen is not its primary pointer
  field.addEventListener('pointerdown', (e) => { touched = e.pointerType !== 'mouse'; });
  field.addEventListener('keydown', (e) => {
    const composing = e.isComposing || e.keyCode === 229; // Safari ends the composition before this event
    if (e.key !== 'Enter' || composing || e.shiftKey || e.altKey) return;
    if (!e.ctrlKey && !e.metaKey && (touched || matchMedia('(pointer: coarse)').matches)) return;
    e.preventDefault();
    send();
  });
}

/**
 * The text that was copied along with files. Office programs add a picture of the copied text;
 * file managers add the files' names or paths, which are left out.
 * @param {string} text
 * @param {{name: string}[]} files
 */
export function textBeside(text, files) {
  const isName = (/** @type {string} */ line) => line.startsWith('file:') || files.some((f) => line.split(/[/\\]/).at(-1) === f.name);
  return text.split(/[\r\n]+/).filter(Boolean).every(isName) ? '' : text;
}
