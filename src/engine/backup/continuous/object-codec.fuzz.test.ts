import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import fc from "fast-check";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { entryOfObject } from "./archive-entry.ts";
import { ObjectCodec, parseObject } from "./object-codec.ts";

const plain = new ObjectCodec(undefined, new SeededRandom(1));
const encrypting = new ObjectCodec("a key of enough characters", new SeededRandom(1));
const content = fc.uint8Array({ maxLength: 300 });
const isRefusal = ({ code }: { code: string }) => ["CORRUPTION", "INVALID_ARGUMENT"].includes(code);
const flipBit = (bytes: Buffer, at: number) => bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);

test("open() returns what seal() was given, and any changed byte is damage", async () => {
  const property = fc.asyncProperty(content, fc.boolean(), fc.nat(), async (bytes, hasKey, at) => {
    const codec = hasKey ? encrypting : plain;
    const sealed = await codec.seal("a/b", bytes, { n: 1 });
    const object = parseObject(sealed, "a/b", "store");
    assert.deepEqual([await codec.open(object), object.about], [Buffer.from(bytes), { n: 1 }]);
    flipBit(sealed, at % sealed.length);
    assert.throws(() => parseObject(sealed, "a/b", "store"), { code: "CORRUPTION" });
  });
  await fc.assert(property);
});

test("an encrypted object cannot be changed, even with a new checksum", async () => {
  const property = fc.asyncProperty(content, fc.nat(), async (bytes, at) => {
    const sealed = await encrypting.seal("a/b", bytes, { n: 1 });
    flipBit(sealed, 12 + (at % (sealed.length - 12)));
    sealed.writeUInt32LE(crc32(sealed.subarray(12)), 8);
    await assert.rejects(async () => encrypting.open(parseObject(sealed, "a/b", "s")), isRefusal);
  });
  await fc.assert(property, { numRuns: 25 });
});

test("entryOfObject() refuses anything but a description", async () => {
  const property = fc.asyncProperty(fc.jsonValue(), async (about) => {
    const sealed = await plain.seal("a/b", new Uint8Array(), about as object);
    assert.throws(() => entryOfObject(parseObject(sealed, "a/b", "s"), 1), { code: "CORRUPTION" });
  });
  await fc.assert(property);
});
