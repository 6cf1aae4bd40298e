/** Tests which features a cluster withholds while one of its nodes runs an earlier release. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { encodeHeartbeat } from "../../src/cluster/members.ts";
import { META_SHARD } from "../../src/cluster/slot-map.ts";
import type { ShardingRuntime } from "../../src/sharding/sharding-runtime.ts";
import { ShardedCluster } from "../support/sharded-cluster.ts";

test("buckets and topics stay on shard 0 until the last node is upgraded", async (t) => {
  const all = await ShardedCluster.start(t, { nodes: 2, shards: 2 });
  const control = await all.control();
  const client = all.connect(META_SHARD);
  const { documents, topics, placer } = must(all.leaderOf(META_SHARD)?.serving).engine
    .shards as ShardingRuntime;
  placer.shardForNew = () => 1;
  const create = async (name: string): Promise<void> => {
    await all.until(client.call(`BUCKET.INSERT ${name} DOCS {}`));
    await all.until(client.call(`EVENT.PUBLISH ${name} e1 IN 0 x`));
    await all.time.advance(3_000);
  };
  const follower = must(all.parts[META_SHARD]).peers.connect("n9", all.time);
  const news = { node: "n9", index: 0, applied: 0, isJoining: true };
  follower.broadcast(
    encodeHeartbeat({ ...news, featureLevel: undefined, capabilities: undefined }),
  );
  await all.time.advance(100);

  for (const name of ["a", "b"]) await create(name);
  assert.deepEqual(
    documents.placer?.buckets.map((each) => each.placement),
    [undefined, undefined],
  );
  assert.deepEqual([topics.countOn(META_SHARD), topics.countOn(1)], [2, 0]);
  const refusal = /Cannot .*: node n9 runs an earlier release/;
  for (const command of ["BUCKET.DIVIDE a", "LPUSH a 1", "MAP.GET a"]) {
    assert.match(String(await all.until(client.call(command))), refusal);
  }
  const queued = await all.until(client.pipeline("ZGET a", "MULTI", "SADD a 1", "EXEC"));
  assert.match(String(queued), /^,OK,-ERR Cannot run SADD.*,-EXECABORT/);
  const changes = [
    { kind: "move bucket", namespace: "global", bucket: "a", shard: 1 },
    { kind: "move topic", namespace: "global", topic: "a", shard: 1 },
    { kind: "set replicas", count: 2 },
  ] as const;
  for (const change of changes) await assert.rejects(all.until(control.change(change)), refusal);

  follower.broadcast(encodeHeartbeat(news));
  await all.time.advance(100);
  await create("c");
  assert.deepEqual([documents.countOn(1), topics.countOn(1)], [1, 1]);
  for (const change of changes) await all.change(change);
  assert.deepEqual([documents.countOn(1), topics.countOn(1)], [2, 2]);
});

test("a node of 0.2.0 holds back only what is newer than that release", async (t) => {
  const all = await ShardedCluster.start(t, { nodes: 2, shards: 2 });
  const client = all.connect(META_SHARD);
  const { engine } = must(all.leaderOf(META_SHARD)?.serving);
  const follower = must(all.parts[META_SHARD]).peers.connect("n9", all.time);
  const news = { node: "n9", index: 0, applied: 0, isJoining: true };
  const call = async (command: string) => String(await all.until(client.call(command)));
  follower.broadcast(encodeHeartbeat({ ...news, featureLevel: 1, capabilities: undefined }));
  await all.time.advance(100);
  assert.equal(await call("LPUSH a 1"), "1");
  assert.match(await call("CONFIG SET maxmemory 100mb"), /node n9 runs an earlier release/);
  assert.match(await call("WORKFLOW.GET flow 1"), /node n9 runs an earlier release/);
  const { links } = engine.shards as ShardingRuntime;
  assert.equal(links.supports("homeShards"), false);

  follower.broadcast(encodeHeartbeat({ ...news, capabilities: ["homeShards", "ofALaterRelease"] }));
  await all.time.advance(100);
  assert.deepEqual([links.supports("homeShards"), links.supports("keyCaches")], [true, false]);

  follower.broadcast(encodeHeartbeat(news));
  await all.time.advance(100);
  assert.equal(await call("CONFIG SET maxmemory 100mb"), "OK");
});
