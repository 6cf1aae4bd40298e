import assert from "node:assert/strict";
import { test } from "node:test";
import { startTenants } from "../../test/support/sharded-tenants.ts";
import { must } from "../base/assert.ts";
import { operationsByName } from "../engine/operations/table.ts";

test("route() follows a move in every process, for the rows that have an owner", async (t) => {
  const { all, request, settled } = await startTenants(t, 2);
  const names = ["zmap.get", "bucket.find", "events.publish", "bucket.drop"];
  const rows = names.map((name) => must(operationsByName.get(name)));
  for (const shard of [2, 1]) {
    const maps = [0, 1, 2].map((process) => all.shards(process).map);
    const versions = maps.map(({ version }) => version);
    await request({ kind: "move namespace", namespace: "t2", shard });
    await settled();
    for (const [at, map] of maps.entries()) {
      assert.ok(map.version > must(versions[at]));
      assert.deepEqual(
        rows.map((row) => map.route(row, "t2", "x").shard),
        [shard, shard, shard, 0],
      );
      for (const row of rows) assert.equal(map.route(row, "missing", "x").shard, 0);
    }
  }
});

test("RESP reads events while the meta shard is frozen", async (t) => {
  const { all, connect } = await startTenants(t, 2);
  const client = await connect("t2", 2);
  await all.until(client.call("EVENT.PUBLISH x later IN 9000000 x"));
  const reads = ["GET x later", "STATE x later", "RESULT x later", "PENDING x"];
  const read = () => all.until(client.pipeline(...reads.map((each) => `EVENT.${each}`)));
  const before = await read();
  assert.ok(before.every((reply) => !String(reply).startsWith("-")));
  all.processes[0]?.clock.pause();
  assert.deepEqual(await read(), before);
});
