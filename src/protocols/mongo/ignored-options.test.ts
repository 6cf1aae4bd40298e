/** Tests that a command fails, or has its effect, where ignoring a part of it gives wrong data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../test/support/mongo-fixture.ts";
import { Binary } from "../../bson/types.ts";

const timeseries = { timeField: "t" };
const index = (key: object, options: object) => {
  return { createIndexes: "c", indexes: [{ key, name: "i", ...options }] };
};

test("options and internal collections that would have no effect are rejected", async (t) => {
  const ask = await mongoCommandRunner(t);
  await ask({ create: "c", capped: true, size: 1000 });
  await ask({ create: "series", timeseries });
  const buckets = "system.buckets.series";
  const cases = {
    CannotCreateIndex: [
      index({ a: "text" }, { unique: true }),
      index({ a: "2dsphere" }, { unique: true }),
      index({ a: "2d" }, { prepareUnique: true }),
      index({ "$**": 1 }, { unique: true }),
      index({ "a.$**": 1 }, { expireAfterSeconds: 1 }),
    ],
    InvalidIndexSpecificationOption: [index({ _id: 1 }, { expireAfterSeconds: 1 })],
    InvalidOptions: [
      { create: "d", timeseries, capped: true, size: 1000 },
      { create: "d", timeseries, viewOn: "c" },
    ],
    BadValue: [{ find: "c", tailable: true, sort: { a: -1 } }],
    CommandNotSupported: [
      { dataSize: "test.c", keyPattern: { _id: 1 }, min: { _id: 1 }, max: { _id: 2 } },
      { find: "series", rawData: true },
      { find: "system.views" },
      { count: "system.users", $db: "admin" },
      { find: "oplog.rs", $db: "local" },
      { delete: buckets, deletes: [{ q: {}, limit: 0 }] },
      { drop: buckets },
      { aggregate: "c", pipeline: [{ $unionWith: buckets }], cursor: {} },
    ],
  };
  for (const [codeName, commands] of Object.entries(cases)) {
    for (const command of commands) {
      assert.equal((await ask(command))["codeName"], codeName, JSON.stringify(command));
    }
  }
  assert.equal((await ask({ find: "oplog.rs", rawData: true }))["codeName"], undefined);
});

test("killAllSessions ends only the sessions of the users that it names", async (t) => {
  const ask = await mongoCommandRunner(t);
  const lsid = { id: new Binary(4, Buffer.alloc(16)) };
  const find = { find: "c", lsid, txnNumber: 1n, autocommit: false };
  await ask({ ...find, startTransaction: true });
  await ask({ killAllSessions: [{ user: "other", db: "admin" }] });
  assert.equal((await ask(find))["codeName"], undefined);
  await ask({ killAllSessions: [{ user: "default", db: "admin" }] });
  assert.equal((await ask(find))["codeName"], "NoSuchTransaction");
});
