import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runShards } from "../../../test/support/linked-shards.ts";
import { shardKeyValueFor, plantDuplicates } from "../../../test/support/sharded-buckets.ts";
import { must } from "../../base/assert.ts";
import { hashedKeyPattern } from "../../models/documents/placement.ts";
import { globalNamespaceId } from "../../models/namespaces/rows.ts";
import { openEmbedded } from "../../sharding/open-embedded.ts";
import { createRepairDependencies } from "./repair-dependencies.ts";
import { repairDuplicateIds } from "./repair-duplicate-ids.ts";

const quiet = { warn: (): void => {} };
const ids = Array.from({ length: 40 }, (_, at) => at);

test("open() lists all duplicate ids, and repair sets them aside without a loss", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-duplicates-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "data");
  await runShards(path, async (meta, shards, engines) => {
    for (const name of ["a", "b"]) await meta.bucket(name).createIndex({ k: 1 });
    await shards.spreadOver(3);
    for (const name of ["a", "b"]) {
      await must(shards.documents.placer).divide(
        { namespaceId: globalNamespaceId, name },
        hashedKeyPattern(["k"]),
      );
    }
    await plantDuplicates(engines, "a", ids);
    await plantDuplicates(engines.slice(0, 2), "b", [7]);
  });
  await assert.rejects(openEmbedded(path, quiet), {
    message: /'global.a' with _id 0, 1, .* 39; and of 'global.b' with _id 7\. `cronosdb repair/,
    details: { duplicateIds: { "global.a": ids.map(String), "global.b": ["7"] } },
  });

  const parts = createRepairDependencies();
  cpSync(join(path, "shards/2"), join(folder, "before"), { recursive: true });
  const lines = await repairDuplicateIds(path, parts);
  assert.equal(lines.length, 81);
  assert.match(must(lines.at(-1)), /_id 7 in 'global.b': .* shard 1 .* 'global.b.duplicates.1'/);
  // This is the state after a repair that was killed before it had deleted the originals.
  rmSync(join(path, "shards/2"), { recursive: true });
  cpSync(join(folder, "before"), join(path, "shards/2"), { recursive: true });
  assert.equal((await repairDuplicateIds(path, parts)).length, 40);
  assert.deepEqual(await repairDuplicateIds(path, parts), []);

  const db = await openEmbedded(path, quiet);
  try {
    for (const [shard, name] of ["a", "a.duplicates.1", "a.duplicates.2"].entries()) {
      const expected = ids.map((_id) => ({ _id, k: shardKeyValueFor(shard) }));
      assert.deepEqual(await db.bucket(name).find().toArray(), expected);
    }
    assert.deepEqual(await db.bucket("a.duplicates.3").find().toArray(), []);
  } finally {
    await db.close();
  }
});
