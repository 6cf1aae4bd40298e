import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterWorld } from "../../test/simulation/cluster-world.ts";
import { must } from "../base/assert.ts";

test("a node serves no rows until it has verified them against the stream", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  await world.until(must(leader.engine).keys.set("key", "value"));
  await world.assertEqual();
  const follower = must(world.machines.find((machine) => machine !== leader));
  await follower.stop();
  await follower.start();
  follower.hasServers = false;
  await world.time.advance(2_000);
  const role = () => leader.node?.view.nodes.find(({ name }) => name === follower.name)?.role;
  assert.deepEqual([follower.node?.snapshot(), role()], [undefined, "joining"]);

  follower.hasServers = true;
  await world.when(() => role() === "following");
  await world.assertEqual();
  assert.deepEqual(world.errors, []);
});
