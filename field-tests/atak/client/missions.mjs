// Makes the calls of @tak-ps/node-tak that a test names, one line of JSON each, and
// answers each with one:
//
//   node missions.mjs STREAM-PORT HTTPS-PORT CERT.pem KEY.pem
//   ["Mission.get", "name", {}]  ->  {"value": …} or {"error": "…"}
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import TAK, { TAKAPI, APIAuthCertificate, CoT } from '@tak-ps/node-tak';

const [streamPort, httpsPort, certFile, keyFile] = process.argv.slice(2);
const auth = { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
const api = await TAKAPI.init(new URL(`https://127.0.0.1:${httpsPort}`), new APIAuthCertificate(auth.cert, auth.key));
const tak = await TAK.connect('test', new URL(`ssl://127.0.0.1:${streamPort}`), auth);
const heard = [];
tak.on('cot', (cot) => heard.push(cot.raw.event));
tak.on('error', (err) => console.error(err));

const point = (id, lat, properties) => CoT.from_geojson({ id, type: 'Feature', properties, geometry: { type: 'Point', coordinates: [11, lat] } });

/** @type {Record<string, number>} How often each of the library's calls was made. */
const runs = {};
for (const [part, commands] of Object.entries(api).filter(([, value]) => value.api === api)) {
    for (const name of Object.getOwnPropertyNames(Object.getPrototypeOf(commands)).filter((key) => key !== 'constructor')) {
        const original = commands[name].bind(commands);
        runs[`${part}.${name}`] = 0;
        commands[name] = (...args) => {
            runs[`${part}.${name}`]++;
            return original(...args);
        };
    }
}

// What the library takes or gives that is no JSON.
api.Test = {
    heard: () => heard,
    runs: () => runs,
    layerIsEmpty: async (mission, path) => api.MissionLayer.isEmpty((await api.MissionLayer.listAsPathMap(mission)).get(path)),
    logEntry: (id) => api.fetch(`/Marti/api/missions/logs/entries/${id}`, { method: 'GET' }), // MissionLog.get names no method, and fails before it asks
    position(uid, callsign, lat) {
        const cot = point(uid, lat, { type: 'a-f-G-U-C', how: 'm-g', callsign });
        cot.raw.event.detail.takv = { _attributes: { device: 'test', platform: 'node-tak', os: 'linux', version: '1' } };
        tak.write([cot]);
    },
    mark(uid, callsign, dest, attachments) {
        const cot = point(uid, 48.5, { type: 'a-h-G', callsign, attachments });
        cot.addDest(dest);
        tak.write([cot]);
    },
    upload: (name, text) => api.Files.upload({ name, contentLength: text.length, keywords: [], creatorUid: 'test' }, Buffer.from(text)),
    uploadInto: (mission, file) => api.Mission.upload(mission, 'test', Readable.from(readFileSync(file))),
    async publish(file, hash) {
        await api.Files.uploadPackage({ name: 'ao.zip', creatorUid: 'test', hash }, readFileSync(file));
        await api.fetch(`/Marti/api/sync/metadata/${hash}/tool`, { method: 'PUT', body: 'public' });
    },
};

for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = JSON.parse(line);
    const [part, call] = name.split('.');
    let answer;
    try {
        const value = await api[part][call](...args);
        answer = { value: value?.[Symbol.asyncIterator] ? (await buffer(value)).toString('latin1') : value };
    } catch (err) {
        answer = { error: String(err?.safe ?? err) };
    }
    process.stdout.write(JSON.stringify(answer) + '\n');
}
process.exit(0);
