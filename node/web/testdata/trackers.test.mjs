import assert from 'node:assert/strict';
import test from 'node:test';
import { settingsLinks } from '../static/watch/trackers.mjs';

const address = 'https://[fd00::1]:7443/v1/app/a~~~b?&=';

test('Traccar Client reports at rest and without internet', () => {
  const link = new URL(settingsLinks.traccar(address));
  assert.equal(link.protocol, 'org.traccar.client:');
  assert.deepEqual(['url', 'buffer', 'stop_detection', 'distance', 'interval', 'accuracy'].map((key) => link.searchParams.get(key)), [address, 'false', 'false', '0', '60', 'high']);
});

test('OwnTracks reports by time over HTTP, and its base64 survives the query', () => {
  const link = new URL(settingsLinks.owntracks(address));
  assert.equal(link.protocol + link.pathname, 'owntracks:/config');
  const settings = JSON.parse(atob(link.searchParams.get('inline')));
  assert.deepEqual(['_type', 'url', 'mode', 'monitoring', 'moveModeLocatorInterval'].map((key) => settings[key]), ['configuration', address, 3, 2, 60]);
});
