/** Tests connect() with a cluster whose nodes do not store all shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { fetchShardsStatus } from "../../src/cli/cluster/remote-shards.ts";
import { connect } from "../../src/client/connect.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { REQUEST_MARKER, prepareOwnerShardCalls } from "../support/owner-calls.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { twoShardFlags } from "../support/settled-shards.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { until } from "../support/until.ts";

test("calls bypass the node that connect() was given if it lacks their shard", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const flags = [...twoShardFlags, ...longLeaseFlags, "--replicas", "2"];
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags });
  t.after(() => cluster.close());
  const holders = await until(async () => {
    const status = await fetchShardsStatus(must(cluster.nodes[0]).url("")).catch(() => undefined);
    const shard = status?.isMoving === false ? status.shards[1] : undefined;
    return shard?.isUp === true && shard.holders?.length === 2 && shard.holders;
  });
  const node = must(cluster.nodes.find(({ name }) => !holders.includes(name)));
  const proxy = await TcpRelay.to(t, `127.0.0.1:${node.ports.grpc}`);
  const db = await connect(proxy.address);
  const redis = new Redis(node.ports.resp, "127.0.0.1");
  t.after(() => db.close());
  const call = await prepareOwnerShardCalls(db, { redis, args: [node.url("")] }).finally(() =>
    redis.quit(),
  );
  let forwarded = 0;
  proxy.cutWhen((passing) => {
    if (passing.includes(REQUEST_MARKER)) forwarded++;
    return false;
  });
  await until(async () => {
    const before = forwarded;
    for (let n = 0; n < 10; n++) await call();
    return forwarded === before;
  });
  assert.ok(forwarded > 0);
});
