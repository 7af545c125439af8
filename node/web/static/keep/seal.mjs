// @ts-check
// Encryption of the browser's stored data with NaCl box (X25519, XSalsa20, Poly1305). It uses a
// library because WebCrypto is unavailable on plain HTTP.
const LIBRARY = '/v/tweetnacl-1.0.3.js';

await import(LIBRARY);
const { nacl } = /** @type {any} */ (globalThis);

/**
 * An encrypted value. `from` is the public key of a writer who was not logged in. It is absent if
 * the owner encrypted the value.
 * @typedef {{nonce: Uint8Array, box: Uint8Array, from?: Uint8Array}} Sealed
 */

const unhex = (/** @type {string} */ s) => Uint8Array.from(s.match(/../g) ?? [], (x) => parseInt(x, 16));
const hex = (/** @type {Uint8Array} */ b) => Array.from(b, (x) => x.toString(16).padStart(2, '0')).join('');

/** Derives a separate key for each record name, so that a value cannot be moved to another name. */
const keyForName = (/** @type {Uint8Array} */ shared, /** @type {string} */ name) => nacl.hash(Uint8Array.of(...shared, ...new TextEncoder().encode(name))).subarray(0, 32);

/** @returns {(name: string, plain: Uint8Array) => Sealed} */
const sealer = (/** @type {Uint8Array} */ shared, /** @type {{from?: Uint8Array}} */ writer) => (name, plain) => {
  const nonce = crypto.getRandomValues(new Uint8Array(24));
  return { nonce, box: nacl.secretbox(plain, nonce, keyForName(shared, name)), ...writer };
};

/**
 * Returns a logged-in user's public key (`owner`) and functions that encrypt (seal) and decrypt
 * (open).
 * @param {string} secret in hex, from the node
 */
export function ownerKeys(secret) {
  const pair = nacl.box.keyPair.fromSecretKey(unhex(secret));
  const ownerSecret = nacl.box.before(pair.publicKey, pair.secretKey); // only the holder of the secret can compute it
  return {
    owner: hex(pair.publicKey),
    seal: sealer(ownerSecret, {}),
    /** Returns a storage key that does not give a name away. @param {string} name */
    hide: (name) => hex(keyForName(ownerSecret, `name of ${name}`).subarray(0, 16)),
    /**
     * Decrypts a value. Returns null if it is damaged, or was encrypted for another user or name.
     * @param {string} name
     * @param {Sealed} s
     * @returns {Uint8Array<ArrayBuffer> | null}
     */
    open(name, s) {
      try {
        return nacl.secretbox.open(s.box, s.nonce, keyForName(s.from ? nacl.box.before(s.from, pair.secretKey) : ownerSecret, name));
      } catch {
        return null;
      }
    },
  };
}

/**
 * Returns a function that encrypts for a user who is not logged in. Only that user can decrypt.
 * @param {string} owner the public key in hex
 */
export function sealerFor(owner) {
  const pair = nacl.box.keyPair();
  return sealer(nacl.box.before(unhex(owner), pair.secretKey), { from: pair.publicKey });
}
