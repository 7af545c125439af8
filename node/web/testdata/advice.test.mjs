import assert from 'node:assert/strict';
import test from 'node:test';
import { withoutCommands } from '../static/lib/text.mjs';

test('advice keeps all but its commands', () => {
  for (const [advice, want] of [
    ['2 users have that name; give the id (outrider user list)', '2 users have that name; give the id'],
    ['no node has that name; `outrider node list` lists them', 'no node has that name'],
    ['only an admin can end a device: outrider revoke device 1f', 'only an admin can end a device'],
    ['Free 1.5 GB on it (`du -xsh /*`). Run sudo reboot. Then wait.', 'Free 1.5 GB on it. Then wait.'],
    ['Outrider is busy (since 10:30); set `size` lower.', 'Outrider is busy (since 10:30); set `size` lower.'],
    ['run outrider doctor', ''],
    [undefined, ''],
  ]) assert.equal(withoutCommands(advice), want);
});
