import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

test("distinct has all values in their order, also if they take many steps", async (t) => {
  const ask = await mongoCommandRunner(t);
  const values = Array.from({ length: 5_000 }, (_, at) => at);
  await ask({ insert: "c", documents: [{ a: values.toReversed() }, { a: 7 }, { a: null }] });
  assert.deepEqual((await ask({ distinct: "c", key: "a" }))["values"], [null, ...values]);
  assert.deepEqual((await ask({ distinct: "c", key: "b" }))["values"], []);
});
