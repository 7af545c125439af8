// Runs oidc-provider on loopback with its development login, which accepts any name, and prints the issuer.
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

console.info = console.error;
const server = createServer().listen(0, '127.0.0.1', () => {
  const issuer = `http://127.0.0.1:${server.address().port}`;
  server.on('request', new Provider(issuer, {
    clients: [{ client_id: 'outrider', token_endpoint_auth_method: 'none', grant_types: ['urn:ietf:params:oauth:grant-type:device_code'], response_types: [], redirect_uris: [] }],
    features: { deviceFlow: { enabled: true } },
    claims: { profile: ['preferred_username'] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, preferred_username: sub }) }),
  }).callback());
  console.log(issuer);
});
process.stdin.on('end', () => process.exit()).resume();
