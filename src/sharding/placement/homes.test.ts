import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";

test("new namespaces are spread evenly, each with its buckets, topics and ordered map", async (t) => {
  const db = await BucketShards.start(t, { count: 4, scattersGlobal: false });
  const { all } = db;
  const client = all.connect(1);
  for (let id = 0; id <= 16; id++) {
    const name = id === 0 ? "global" : `t${id}`;
    await db.run({ insert: "x", documents: [{}], $db: name }, id % 4);
    await all.until(client.pipeline(`NAMESPACE USE ${name}`, "EVENT.PUBLISH x 1 IN 0 x"));
    const kinds = ["namespace", "map", "topic", "bucket"] as const;
    const { owners } = all.shards(0).locator.locate(kinds.map((kind) => [kind, name, "x"]));
    assert.deepEqual(
      owners,
      [0, 1, 2, 3].map((process) => all.shards(process).homeOf(id)),
    );
  }
  assert.deepEqual(db.stored(), [5, 4, 4, 4]);
});
