import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { copyCollection } from "./copy-collection.ts";
import { createDryRunTarget } from "./mongo-prediction.ts";
import { openScratchDatabase } from "./mongo-scratch-database.ts";

test("createDryRunTarget() checks the source's unique indexes without a server", async (t) => {
  const { client, close } = await openScratchDatabase();
  t.after(close);
  async function* documents() {
    for (const id of [1, 2]) yield { document: encodeDocument(new Map([["_id", id]])) };
  }
  const indexes = [parseExtendedDocument('{"key":{"u":1},"name":"u","unique":true}')];
  const definition = { type: "collection", options: new Map(), indexes };
  const collection = { ...definition, database: "d", name: "c", documents };
  const summary = await runAndSummarize(async (tally) => {
    const parts = { db: client.db("d"), stored: undefined, tally };
    await copyCollection(collection, await createDryRunTarget(parts, collection), tally);
  });
  assert.match(summary, /^2 items written, 1 refused\nIndex u of d.c: E11000 .* \{ u: null \}/);
});
