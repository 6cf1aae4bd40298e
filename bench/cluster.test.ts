import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchCluster, formatClusterBench } from "./cluster.ts";

test("benchCluster() measures a server, a cluster and, if installed, etcd", async (t) => {
  if (requireServer(t, "nats-server") === undefined) return;
  if (requireServer(t, "redis-benchmark") === undefined) return;
  const result = await benchCluster({ runs: 1, scale: 0.05 });
  for (const { events, sets } of [result.single, result.cluster, result.sharded]) {
    assert.ok(events > 0 && sets > 0);
  }
  assert.ok((result.handOver["requests"] ?? 0) > 0);
  assert.ok((result.cluster.lagP99Ms ?? 0) > 0);
  assert.match(formatClusterBench(result), /events\/s, acknowledged/);
});
