// A worker that opens a key file with its passphrase, as client/key_files.py does. It answers with the seed, or with null.
"use strict";
importScripts("hash-wasm-argon2-4.13.0.min.js", "tweetnacl-1.0.3.min.js");

const MAX_OPERATIONS = 16;
const MAX_MEMORY = 2 ** 30;
const decode = base64 => Uint8Array.from(atob(base64), character => character.charCodeAt());

async function unlock({salt, operations, memory, box}, password) {
  if (operations > MAX_OPERATIONS || memory > MAX_MEMORY) return null;
  const {keyLength, nonceLength, open} = nacl.secretbox;
  const costs = {iterations: operations, memorySize: Math.floor(memory / 1024), parallelism: 1};
  const key = await hashwasm.argon2id({password, salt: decode(salt), ...costs, hashLength: keyLength, outputType: "binary"});
  const sealed = decode(box);
  return open(sealed.subarray(nonceLength), sealed.subarray(0, nonceLength), key);
}

onmessage = ({data}) => unlock(data.lock, data.passphrase).then(seed => postMessage(seed), error => reportError(error));
