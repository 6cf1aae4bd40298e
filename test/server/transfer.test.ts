/** Tests a requested leadership transfer between real nodes on real NATS servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { sendNodeRequest } from "../../src/cluster/node-request.ts";
import { NatsPeerMessaging } from "../../src/cluster/nats-peer-messaging.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { longTimeoutOptions, longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";

test("a leader hands over on request and becomes a follower", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await ServerCluster.start(await openNatsAccount(program), {
    flags: longLeaseFlags,
  });
  const connection = await connectNatsCluster(cluster.nats.addresses, longTimeoutOptions);
  t.after(async () => {
    await connection.close();
    await cluster.close();
  });
  const leader = await cluster.settled();
  const toLeader = await leader.connect();
  await toLeader.check("SET k v", "+OK\r\n");
  const next = must(cluster.nodes.find((node) => node !== leader));
  const peers = new NatsPeerMessaging(connection, {
    ...longTimeoutOptions,
    shard: "0",
    node: "test",
  });
  const name = await sendNodeRequest(peers, leader.name, { kind: "transfer", to: next.name });
  assert.equal(name, next.name);
  assert.equal(await cluster.leader(leader), next);
  const toNext = await next.connect();
  await toNext.check("GET k", "$1\r\nv\r\n");
  assert.equal(await cluster.settled(), next);
  assert.equal(leader.role, "following");
  const unknown = sendNodeRequest(peers, next.name, { kind: "transfer", to: "n9" });
  await assert.rejects(unknown, { code: "INVALID_ARGUMENT" });
});
