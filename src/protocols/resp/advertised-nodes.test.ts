import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("listAdvertisedShards() shows each process as a node, at the port of its shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const client = all.connect(1);
  const slots = (await client.call("CLUSTER SLOTS")) as [string, string, string[]][];
  const shown = slots.map(([first, last, [host, port]]) => `${first}-${last} ${host}:${port}`);
  assert.deepEqual(shown, ["0-8191 127.0.0.1:5485", "8192-16383 127.0.0.1:5486"]);
  assert.equal(await client.call("CLUSTER MYID"), slots[1]?.[2][2]);
  assert.match(String(await client.call("CLUSTER INFO")), /state:ok[^]*cluster_size:2/);
  all.kill(0);
  await all.settle();
  assert.match(
    String(await client.call("CLUSTER NODES")),
    /:5485@.* disconnected 0-8191\n.*myself/,
  );
  assert.match(String(await client.call("CLUSTER INFO")), /state:fail/);
});
