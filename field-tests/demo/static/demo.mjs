// @ts-check
// The demo page: shows the links and Alice's latest text as the nodes report them.

/**
 * @typedef {{text: string, reached?: string[], waiting?: string[]}} TextStatus
 * @typedef {{panes: Record<string, string>, links: Record<string, 'up' | 'cut' | 'connecting'>, last: TextStatus | null}} State
 */

const POLL_MS = 500;
const NODES = ['alpha', 'bravo', 'charlie'];
const LINKS = { alpha: 'between Alice and Bob', charlie: 'between Bob and Carol' };
const LINK_LABELS = { up: 'Cut link', cut: 'Restore link', connecting: 'Linking…' };
const ENDED = 'The demo has ended. Start it again with make run.';

let sawWaiting = false; // whether a text has waited behind a cut link

/** @param {string} selector */
const element = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/**
 * Leaves an unchanged text alone, so that screen readers do not repeat it.
 * @param {string} selector
 * @param {string} text
 */
function setText(selector, text) {
  if (element(selector).textContent !== text) element(selector).textContent = text;
}

/**
 * @param {boolean} cut whether a link is cut
 * @param {boolean} waiting whether Alice's latest text lacks a receipt
 */
function hint(cut, waiting) {
  if (cut && waiting) return '3. The text is safe on disk, and waits. Restore the link.';
  if (cut) return '2. Send a text as Alice: press the button, or type in her chat.';
  if (!sawWaiting) return '1. Alice reaches Carol only through Bob’s node. Cut a link.';
  return waiting ? 'The text is on its way.' : 'It arrived by itself. All three apps are yours to explore.';
}

/** @param {TextStatus} status */
function describe({ text, reached, waiting }) {
  const parts = [reached && `Delivered to ${reached.join(' and ')}.`, waiting && `Waiting for ${waiting.join(' and ')}.`, `“${text}”`];
  return parts.filter(Boolean).join(' ');
}

/** @param {State} state */
function render({ panes, links, last }) {
  for (const node of NODES) {
    const frame = element(`#pane-${node} iframe`);
    if (!frame.hasAttribute('src')) frame.setAttribute('src', panes[node]);
    element(`#pane-${node} a`).setAttribute('href', panes[node]);
  }
  for (const [node, between] of Object.entries(LINKS)) {
    const label = LINK_LABELS[links[node]];
    element(`#link-${node}`).dataset.state = links[node];
    setText(`#link-${node} button`, label);
    element(`#link-${node} button`).ariaLabel = `${label} ${between}`;
  }
  const cut = Object.values(links).includes('cut');
  const waiting = Boolean(last?.waiting);
  sawWaiting ||= cut && waiting;
  setText('#hint', hint(cut, waiting));
  setText('#last', last ? describe(last) : '');
  element('#last').classList.toggle('waiting', waiting);
}

async function poll() {
  try {
    const response = await fetch('/state');
    if (response.ok) render(await response.json());
    else setText('#hint', `A node reports an error: ${await response.text()}`);
  } catch {
    setText('#hint', ENDED);
    setText('#last', '');
  }
  setTimeout(poll, POLL_MS);
}

/** @param {string} path */
async function post(path) {
  const problem = await fetch(path, { method: 'POST' }).then((response) => response.text(), () => ENDED);
  setText('#error', problem);
}

/** @param {string} chosen the node whose pane gets the focus, and fills a narrow window */
function show(chosen) {
  for (const node of NODES) {
    element(`#pane-${node}`).classList.toggle('shown', node === chosen);
    element(`#show-${node}`).ariaCurrent = String(node === chosen);
  }
  element(`#pane-${chosen} iframe`).focus();
}

for (const node of NODES) element(`#show-${node}`).onclick = () => show(node);
for (const node of Object.keys(LINKS)) {
  const link = element(`#link-${node}`);
  element(`#link-${node} button`).onclick = () => post(`/links/${node}/${link.dataset.state === 'cut' ? 'restore' : 'cut'}`);
}
element('#send').onclick = () => post('/text');
post('/file'); // a late visitor also finds a file on its way
poll();
