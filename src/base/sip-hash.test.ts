import assert from "node:assert/strict";
import { test } from "node:test";
import { writeSipHash } from "./sip-hash.ts";

const key = Buffer.from(Array.from({ length: 16 }, (_, k) => k));

/** The first test vectors of the reference implementation: hashes of the bytes 0, 1, 2, … */
const vectors = [
  "310e0edd47db6f72",
  "fd67dc93c539f874",
  "5a4fa9d909806c0d",
  "2d7efbd796666785",
  "b7877127e09427cf",
  "8da699cd64557618",
];

function hashOf(message: Buffer): string {
  const bytes = Buffer.concat([Buffer.alloc(3, 0xff), message, Buffer.alloc(8)]);
  const end = 3 + message.length;
  writeSipHash(key, bytes, { start: 3, end, into: end });
  return bytes.toString("hex", end);
}

test("writeSipHash() gives the hashes of the reference implementation", () => {
  for (const [length, expected] of vectors.entries()) {
    assert.equal(hashOf(Buffer.from(Array.from({ length }, (_, k) => k))), expected);
  }
  // The example of the paper's appendix, a129ca6149be45e5 as a number.
  const fifteen = Buffer.from(Array.from({ length: 15 }, (_, k) => k));
  assert.equal(hashOf(fifteen), "e545be4961ca29a1");
});

test("writeSipHash() differs with the key", () => {
  const bytes = Buffer.alloc(24);
  writeSipHash(key, bytes, { start: 0, end: 8, into: 8 });
  writeSipHash(Buffer.alloc(16), bytes, { start: 0, end: 8, into: 16 });
  assert.notDeepEqual(bytes.subarray(8, 16), bytes.subarray(16, 24));
});
