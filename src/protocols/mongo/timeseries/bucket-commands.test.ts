/** test/mongo/dump-restore.test.ts has the tests with MongoDB's own buckets and tools. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";
import { Binary, BsonDate } from "../../../bson/types.ts";
import { resolveCommandOperations } from "../access.ts";
import type { CommandCall } from "../command.ts";
import { mongoCommands } from "../commands.ts";
import { CommandArguments } from "../request/arguments.ts";

const buckets = "system.buckets.c";
const timeseries = { timeField: "t", metaField: "m" };
const t = { 0: new BsonDate(1), 1: new BsonDate(2) };
const bucket = (data: object, version = 1) => ({ control: { version }, meta: "m", data });
const column = (hex: string) => new Binary(7, Buffer.from(hex.replaceAll(" ", ""), "hex"));

async function fixture(context: TestContext) {
  const ask = await mongoCommandRunner(context);
  await ask({ create: "c", timeseries });
  return { ask, count: async () => (await ask({ count: "c" }))["n"] };
}

test("a bucket is stored completely or not at all", async (context) => {
  const { ask, count } = await fixture(context);
  const rejected = [
    bucket({ t, _id: { 0: 1, 1: 1 } }),
    bucket({ t, v: { 2: 1 } }),
    bucket({ t, v: { x: 1 } }),
    bucket({ t: { 1: new BsonDate(1) } }),
    bucket({ t }, 4),
    bucket({ v: { 0: 1 } }),
    bucket({ t, v: column("10 00 01000000") }, 2),
    bucket({ t, v: column("02 00 ffffff7f 00") }, 2),
    bucket({ t, v: column("0a 00 80 2e00000000000000 00") }, 2),
    bucket({ t, v: column("f1 0500000000 00 00") }, 2),
    bucket({ t: column(`09 00 ${"00".repeat(8)} 8f ${"ff00000000000000".repeat(16)} 00`) }, 2),
  ];
  const documents = [
    ...rejected,
    bucket({ t, v: column("10 00 01000000 80 2e00000000000000 00") }),
  ];
  const { n, writeErrors } = await ask({ insert: buckets, documents, ordered: false });
  const codes = (writeErrors as { code: number }[]).map(({ code }) => code);
  assert.deepEqual([n, codes, await count()], [1, rejected.map(() => 2), 2]);
  assert.deepEqual((await ask({ distinct: "c", key: "v" }))["values"], [1, 2]);
});

test("a retried insert stores each bucket once", async (context) => {
  const { ask, count } = await fixture(context);
  const once = { lsid: { id: new Binary(4, Buffer.alloc(16)) }, txnNumber: 1n };
  const insert = { insert: buckets, documents: [bucket({ t }), bucket({ t })], ...once };
  for (const _ of [1, 2]) assert.deepEqual([(await ask(insert))["n"], await count()], [2, 4]);
});

test("a read of buckets fails rather than ignore a condition or stored buckets", async (context) => {
  const ask = await mongoCommandRunner(context);
  await ask({ insert: buckets, documents: [{ _id: 1 }] });
  await ask({ create: "c", timeseries });
  assert.equal((await ask({ find: buckets }))["codeName"], "IllegalOperation");
  await ask({ renameCollection: `test.${buckets}`, to: "test.old", $db: "admin" });
  assert.equal((await ask({ count: buckets }))["n"], 0);
  for (const more of [{ filter: { "control.version": 1 } }, { limit: 1 }]) {
    assert.equal((await ask({ find: buckets, ...more }))["codeName"], "CommandNotSupported");
  }
});

test("access to buckets is checked against their collection", () => {
  for (const name of ["find", "count", "insert"]) {
    const args = CommandArguments.nested(new Map([[name, buckets]]), "test");
    const command = mongoCommands.find(name) ?? assert.fail();
    const operations = resolveCommandOperations({ args } as CommandCall, command);
    assert.deepEqual(
      operations.map((each) => each.bucket),
      ["c"],
    );
  }
});
