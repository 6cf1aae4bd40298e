import assert from "node:assert/strict";
import { test } from "node:test";
import { flatParts } from "../../../test/support/value-parts.ts";
import { readRdb } from "./read-rdb.ts";

/** A dump from Redis 7.0, with a key of each type and encoding. */
const dump = Buffer.from(
  `
UkVESVMwMDEw+glyZWRpcy12ZXIGNy4wLjE1+gpyZWRpcy1iaXRzwED6BWN0aW1lwviYK2v6CHVzZWQtbWVtwrj1FQD6
CGFvZi1iYXNlwAD+APsLARMCc3QBEAAAAAAAAAABAAAAAAAAAAEcHAAAAAoAAQEAAQEBgWECAAECAQABAAEBAQQB/wEB
AQEBAAABAQFnAQEBAQAAAAAAAAABAAAAAAAAAAE/jE2iogEAAAEBAWM/jE2iogEAAAEAAAAAAAAAAQAAAAAAAAABEAVz
bWFsbDc3AAAADACBYQIBAYFiAt/7AoFjAsEsAoFkAvJwEQEEgWUC9P/ndkgXAAAACYFmAoVoZWxsbwb/AARsb25nwwpA
eAJhYmHgagEBYWIAA251bcKQ7v7/CwFzDAIAAAACAAAAAQACAAAEdGV4dANhAGL8ANjDLLsDAAAAA2V4cAF4AgJzMgIB
YgFhBANiaWcCAXrAAQF4wwlARgF5eeA5AAF5eREBeg8PAAAAAgCBYQKDMS41BP8SAWwBAgsLAAAAAgABAQIB//4D+wEA
AAVvdGhlcsAB/0wvTn91MwWE`,
  "base64",
);

async function read(bytes: Buffer, wanted = 0): Promise<Readonly<Record<string, string>>> {
  async function* parts(): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length; at += 7) yield bytes.subarray(at, at + 7);
  }
  const found: Record<string, string> = {};
  const onOther = (database: number): void => void (found["other"] = `in ${database}`);
  for await (const key of readRdb(parts(), { wanted, onOther })) {
    assert.ok("key" in key);
    const name = key.key.toString();
    if ("kind" in key) found[name] = key.kind;
    else found[name] = `${flatParts(key.parts)} ${key.expiresAt ?? ""}`.trim();
  }
  return found;
}

test("readRdb() reads all types", async () => {
  assert.deepEqual(await read(dump), {
    st: "entry,stream,group,consumer,pending",
    small: "a,1,b,-5,c,300,d,70000,e,99999999999,f,hello",
    long: "ab".repeat(60),
    num: "-70000",
    s: "1,2",
    text: "a\0b",
    exp: "x 4102444800000",
    s2: "b,a",
    big: `z,1,x,${"y".repeat(70)}`,
    z: "a,1.5",
    l: "1,2",
    other: "in 3",
  });
  assert.deepEqual(await read(dump, 3), { other: "1" });
});

test("readRdb() rejects truncated and corrupted dumps, and other files", async () => {
  const changed = Buffer.from(dump.toString("latin1").replace("hello", "hallo"), "latin1");
  await assert.rejects(read(changed), /its checksum is wrong/);
  await assert.rejects(read(dump.subarray(0, 200)), /The dump cannot be read: it ends too early/);
  await assert.rejects(read(Buffer.from("id,name\n1,Ann")), /no dump of Redis: it must begin with/);
});

/** A dump from Redis 8.8. Its stream has a producer, and an entry that a consumer released. */
const newDump = Buffer.from(
  `
UkVESVMwMDE0+glyZWRpcy12ZXIFOC44LjD6CnJlZGlzLWJpdHPAQPoFY3RpbWXClvIua/oIdXNlZC1tZW3CWEwPAPoI
YW9mLWJhc2XAAP4A+wUAGQJoZZzEkTt0AgAAHR0AAAAGAIFhAgEB9JzEkTt0AgAACYFiAgIBAAH/HANpbnMBAQAAAwFi
GwF4ARAAAAAAAAAAAQAAAAAAAAABwzM5ETkAAAAUAAMBAAEBAYFhAgABAiAKQAwABCAJAAHgAAkL9JqcY6+iAQAACd//
IBcCBAH/A4EAAAGir2OcmwABAQAAAwEBZwIBAgIAAAAAAAAAAQAAAAAAAAABAAAAAAAAAAABAAAAAAAAAAIAAAAAAAAA
AZucY6+iAQAAAQEBY5ucY6+iAQAAm5xjr6IBAAABAAAAAAAAAAIAAAAAAAAAAQEAAAAAAAAAAQAAAAAAAAABQGRAZAEC
cDEBAmkxgQAAAaKvY5ybAAEAAAFrAXYcA2FycgQAAAMBYQEBAQAAAAAAAAACAgAAAAAAAAxAAwAVYSBsb25nZXIgc3Ry
aW5nIHZhbHVl/8LNAW+ClIVq`,
  "base64",
);

/** A dump from Valkey 9.1. */
const valkeyDump = Buffer.from(
  `
VkFMS0VZMDgw+gp2YWxrZXktdmVyBTkuMS4w+gpyZWRpcy1iaXRzwED6BWN0aW1lwpbyLmv6CHVzZWQtbWVtwtDuDwD6
CGFvZi1iYXNlwAD+APsDABYCaGUCAWHAAcvEkTt0AgAAAWLAAv//////////EAFoDAwAAAACAIFhAgEB/wABawF2//cY
MnkpuN8b`,
  "base64",
);

test("readRdb() skips the unsupported types of Redis 8.8 and Valkey 9", async () => {
  const both = { he: "a hash with fields that expire", k: "v" };
  const x = "entry,entry,entry,stream,group,consumer,pending,pending";
  const others = { ins: "an array", arr: "an array", x };
  assert.deepEqual(await read(newDump), { ...both, ...others });
  assert.deepEqual(await read(valkeyDump), { ...both, h: "a,1" });
});

test("readRdb() reports a key of an unknown type, with a workaround", async () => {
  // Type 24 exists in Redis but not in Valkey.
  for (const start of ["REDIS0099\x63", "VALKEY099\x18"]) {
    const message = /the key new has the type \d+, which is unknown.* import from there: redis:/;
    await assert.rejects(read(Buffer.from(`${start}\x03new`, "latin1")), message);
  }
});

test("readRdb() refuses append-only files, with and without a preamble", async () => {
  const commands = Buffer.from("*2\r\n$3\r\nDEL\r\n$3\r\nnum\r\n");
  for (const bytes of [commands, Buffer.concat([dump, commands])]) {
    await assert.rejects(read(bytes), /append-only file, whose commands are not replayed/);
  }
});
