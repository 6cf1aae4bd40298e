/** Clusters whose NATS users have exactly the permissions of docs/operations/security.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentedPermissions, natsUsersConfig } from "../support/nats-permissions.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { startNode } from "../support/start-node.ts";

test("a cluster works with the documented permissions", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const unnamed = documentedPermissions();
  const named = unnamed
    .replaceAll("cronosdb", "cronosdb-staging")
    .replaceAll("_INBOX", "cronosdb-staging.inbox");
  const broker = await startBroker(t, { program, settings: natsUsersConfig({ unnamed, named }) });
  const flagsOf = (user: string, node: string): string[] => {
    return [`--cluster=${user}:secret@${broker.address}`, `--node-id=${node}`];
  };

  const leader = await startNode(t, flagsOf("unnamed", "n1"));
  const follower = await startNode(t, flagsOf("unnamed", "n2"), "following");
  await follower.client.check("SET key one", "+OK\r\n");
  const transfer = await runCommand(["cluster", "transfer", leader.server.url(""), "--to=n2"]);
  assert.equal(transfer.stdout, "n2 leads\n", transfer.stderr);

  const shards = ["--cluster-name=staging", "--processes=2", "--shard-ports=off"];
  const sharded = await startNode(t, [...flagsOf("named", "n1"), ...shards]);
  await sharded.client.check("MSET a 1 b 2 c 3 d 4", "+OK\r\n");

  for (const { server } of [leader, follower, sharded]) {
    const { code, stderr } = await server.stop();
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /permission|secret/i);
  }
  assert.doesNotMatch(broker.log(), /Violation/);
});
