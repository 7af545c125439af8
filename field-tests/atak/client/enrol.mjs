// Enrols with @tak-ps/node-tak, which we did not write, and keeps what it gets:
//
//   NODE_EXTRA_CA_CERTS=ca.pem node enrol.mjs URL NAME PASSWORD CERT.pem KEY.pem
import { writeFileSync } from 'node:fs';
import { TAKAPI, APIAuthPassword } from '@tak-ps/node-tak';

const [url, name, password, certFile, keyFile] = process.argv.slice(2);
const api = await TAKAPI.init(new URL(url), new APIAuthPassword(name, password));
const { cert, key } = await api.Credentials.generate();
writeFileSync(certFile, cert);
writeFileSync(keyFile, key);
process.exit(0);
