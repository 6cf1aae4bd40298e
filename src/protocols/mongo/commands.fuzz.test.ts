/** Checks that commands with arbitrary arguments get a reply and cause no internal error. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonDocuments, bsonValues } from "../../../test/support/bson-values.ts";
import { mongoFixture } from "../../../test/support/mongo-fixture.ts";
import type { BsonValue } from "../../bson/types.ts";
import { rounds } from "../../../test/support/torture.ts";
import { mongoCommands } from "./commands.ts";

/** Commands that are skipped because they close connections or disturb other clients. */
const unfit = new Set(["killOp", "configureFailPoint", "dropUser", "updateUser", "createUser"]);
const commands = mongoCommands.all.filter(({ name }) => !unfit.has(name));

/** Plausible argument values, so that many commands get past validation. */
const usual: fc.Arbitrary<BsonValue> = fc.oneof(
  fc.constantFrom<BsonValue[]>("c", "test.c", "", "*", "a_1", 0, 1, 7n, true, null),
  fc.constantFrom<BsonValue[]>(
    new Map([["a", 1]]),
    new Map([["$set", new Map([["a", 1]])]]),
    [new Map([["$match", new Map()]])],
    [
      new Map<string, BsonValue>([
        ["q", new Map()],
        ["u", new Map()],
        ["limit", 1],
      ]),
    ],
    [
      new Map<string, BsonValue>([
        ["key", new Map([["a", 1]])],
        ["name", "a_1"],
      ]),
    ],
    [
      new Map<string, BsonValue>([
        ["insert", 0],
        ["document", new Map()],
      ]),
    ],
    [new Map([["ns", "test.c"]])],
  ),
  bsonDocuments(1),
  bsonValues(1),
);

const requests = fc.constantFrom(...commands).chain(({ name, takes = [] }) => {
  const names = fc.subarray([...takes, "lsid", "txnNumber", "autocommit", "maxTimeMS"]);
  const values = fc.array(usual, { minLength: 30, maxLength: 30 });
  return fc.tuple(fc.constant(name), usual, names, values);
});

test("every command answers whatever its arguments are", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  let socket = fixture.connect();
  await fc.assert(
    fc.asyncProperty(requests, async ([name, first, names, values]) => {
      const fields = names.map((each, at) => [each, values[at] ?? null] as const);
      const answer = await socket.ask({ [name]: first, ...Object.fromEntries(fields) });
      assert.deepEqual(fixture.faults.splice(0), []);
      if (answer === undefined) socket = fixture.connect();
      assert.ok(answer !== undefined, "The connection was closed");
      assert.notEqual(answer["code"], 1, String(answer["errmsg"]));
    }),
    { numRuns: rounds(1_000, 100_000) },
  );
  socket.close();
});
