/** The commands that compile a filter outside of a query prepare a large one in slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonRegex } from "../../src/bson/types.ts";
import { bucketScenario } from "../support/bucket-client.ts";
import { serveHttpDocuments } from "../support/http-documents.ts";
import { withLongestStep } from "../support/metered-clock.ts";
import { mongoCommandRunner } from "../support/mongo-fixture.ts";

const branches = Array.from({ length: 500 }, (_, n) => ({ s: { $regex: `^s${n}\\b` } }));
const filter = { $or: branches };

/** Compiling the filter at once takes more than 4,000,000 units. */
async function inSteps<T>(run: () => Promise<T>): Promise<T> {
  const [result, longestStep] = await withLongestStep(run);
  assert.ok(longestStep < 1_200_000, `${longestStep} units`);
  return result;
}

test("create and collMod check a large validator or view in steps", async (t) => {
  const run = await mongoCommandRunner(t);
  for (const command of [
    { create: "a", validator: filter },
    { collMod: "a", validationLevel: "moderate" },
    { collMod: "a", validator: { $nor: branches } },
    { create: "v", viewOn: "a", pipeline: [{ $match: filter }] },
  ]) {
    const reply = await inSteps(() => run({ ...command, $db: "t" }));
    assert.equal(reply["errmsg"], undefined);
  }
  const invalid = { $or: [...branches, { s: { $regex: "(" } }] };
  for (const command of [
    { create: "b", validator: invalid },
    { collMod: "a", validator: invalid },
    { create: "w", viewOn: "a", pipeline: [{ $match: invalid }] },
  ]) {
    const reply = await run({ ...command, $db: "t" });
    assert.match(String(reply["errmsg"]), /Regular expression is invalid/);
  }
  const documents = [{ s: "s499" }, { s: "s500" }];
  assert.equal((await run({ insert: "a", documents, ordered: false, $db: "t" }))["n"], 1);
});

test("createIndexes checks a large partial filter in steps", async (t) => {
  const run = await mongoCommandRunner(t);
  await run({ insert: "a", documents: [{ a: 1, s: "s499" }], $db: "t" });
  const $in = Array.from({ length: 500 }, (_, n) => new BsonRegex(`^S${n}$`, "i"));
  const index = { key: { a: 1 }, name: "a", unique: true, partialFilterExpression: { s: { $in } } };
  const reply = await inSteps(() => run({ createIndexes: "a", indexes: [index], $db: "t" }));
  assert.equal(reply["errmsg"], undefined);
  const documents = ["s498", "s500"].map((s) => ({ a: 1, s }));
  const inserted = await inSteps(() => run({ insert: "a", documents, ordered: false, $db: "t" }));
  assert.equal(inserted["n"], 1);
});

test("PUT of a bucket checks a large validator in steps", async (t) => {
  const { ask, close } = await serveHttpDocuments();
  t.after(close);
  for (const body of [{ validator: filter }, { validationLevel: "moderate" }])
    assert.match(await inSteps(() => ask("buckets/a", { method: "PUT", body })), /^200 /);
});

bucketScenario("BUCKET.EXPLAIN compiles a large filter in steps", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { s: "s499" }, { s: "s500" });
  const reply = await inSteps(() => client.ask("BUCKET.EXPLAIN", "b", filter, "ANALYZE"));
  assert.match(JSON.stringify(reply), /"documents_returned":1,/);
});
