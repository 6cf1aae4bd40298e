/** Places topics and buckets on a shard of a real server. */
import assert from "node:assert/strict";
import { fetchShardsStatus, requestShardAction } from "../../src/cli/cluster/remote-shards.ts";
import { until } from "./until.ts";

export async function moveToShard(
  server: { url(path: string): string },
  shard: number,
  items: readonly Partial<Record<"namespace" | "topic" | "bucket", string>>[],
): Promise<void> {
  const settled = () =>
    until(async () => {
      const status = await fetchShardsStatus(server.url(""));
      return !status.isMoving && status;
    });
  await settled();
  for (const item of items) {
    await requestShardAction(server.url(""), "move", { shard, ...item });
    assert.equal((await settled()).problem, undefined);
  }
}
