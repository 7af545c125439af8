// @ts-check
// The choice "Everybody", which stands for a room such as All hands. Forms offer that room once.
import { call } from '../lib/api.mjs';
import { conversationIn, on, state } from '../model.mjs';

let address = '';
on('forgotten', () => { address = ''; });

/** Asks the node which room that is. Without an answer, the room is offered under both names. */
export async function loadEverybody() {
  const { me } = state;
  const answer = await call('GET', '/reports/forms', { quiet: true }).catch(() => null);
  if (answer && state.me === me) address = answer.everybody;
}

export const isEverybody = (/** @type {{in: string}} */ chat) => chat.in === address;

/** Returns the room's title, or undefined while the room is not in the list of chats. */
export const everybodyTitle = () => conversationIn(address)?.with.name;
