/** Simulated shards with namespaces that each have a bucket, a topic and an ordered map. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { ShardAdminService } from "../../src/sharding/shard-admin-service.ts";
import type { ShardChange } from "../../src/sharding/shard-admin-service.ts";
import { BucketShards } from "./sharded-buckets.ts";
import type { SimulatedShardsOptions } from "./simulated-shards.ts";

/** The namespaces are t1, t2 and so on. Their buckets and topics are named "x". */
export async function startTenants(
  t: TestContext,
  tenants: number,
  plan: Partial<SimulatedShardsOptions> = {},
) {
  const db = await BucketShards.start(t, { scattersGlobal: false, ...plan });
  const { all } = db;
  const names = Array.from({ length: tenants }, (_, at) => `t${at + 1}`);
  const control = () => new ShardAdminService({ shards: all.shards(0) });
  const connect = async (name: string, process = 0) => {
    const client = all.connect(process);
    assert.equal(await all.until(client.call(`NAMESPACE USE ${name}`), 1), "OK");
    return client;
  };
  for (const name of names) {
    await db.run({ insert: "x", documents: [{ _id: 0 }], $db: name });
    await all.until((await connect(name)).pipeline("EVENT.PUBLISH x first IN 0 x", "ZSET k v"));
  }
  const settled = async (): Promise<void> => {
    await all.until(all.shards(0).balancer.whenReached());
    for (let ms = 0; all.shards(0).placer.isMoving; ms += 5) {
      assert.ok(ms < 60_000, "The moves hang");
      await all.time.advance(5);
    }
    assert.equal(all.shards(0).placer.problem, undefined);
  };
  return {
    db,
    all,
    names,
    control,
    connect,
    settled,
    request: (change: ShardChange) => all.until(control().change(change), 1),
    /** Returns the shards of the home, the ordered map, the topic and the bucket, as digits. */
    shardsOf: (namespace: string, name = "x"): string => {
      const kinds = ["namespace", "map", "topic", "bucket"] as const;
      return all
        .shards(0)
        .locator.locate(kinds.map((kind) => [kind, namespace, name]))
        .owners.join("");
    },
  };
}
