import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { MongoClient, ObjectId } from "mongodb";
import { interruptAndResume, runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportMongodb } from "./export-mongodb.ts";
import { importMongodb } from "./import-mongodb.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("copyCollection() resumes after the last document, whatever the types of the ids", async (t) => {
  const { http: server, mongo } = await startInProcessServer(t, { "mongo-addr": "127.0.0.1:0" });
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const url = `mongodb://${mongo}/?directConnection=true`;
  const client = new MongoClient(url);
  const ids = [new ObjectId(), "text", ...Array.from({ length: 1_010 }, (_, at) => at)];
  const shop = client.db("shop");
  await shop.command({ insert: "a", documents: [{ _id: 1 }] });
  await shop.command({ insert: "b", documents: ids.map((_id) => ({ _id })) });
  await shop.collection("b").createIndex({ n: 1 });
  await runAndSummarize((tally) => exportMongodb(folder, { server, mongo }, tally));
  for (const [namespace, source] of Object.entries({ dump: folder, server: url })) {
    const given = { server, mongo, db: "shop", namespace };
    const run = (tally: TransferProgressTracker) => importMongodb(source, given, tally);
    // The first collection records two checkpoints: one after its document and one at its end.
    assert.deepEqual(await interruptAndResume(run, 3), [1_001, 12]);
    const copy = client.db(namespace).collection("b");
    assert.deepEqual([await copy.countDocuments(), (await copy.indexes()).length], [1_012, 2]);
  }
  await client.close();
});
