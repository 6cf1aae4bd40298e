/** Tests which password a cluster accepts after a client has replaced the configured one. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import type { ServerProcess } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

async function acceptedBy(server: ServerProcess): Promise<string[]> {
  const accepted: string[] = [];
  for (const password of ["old", "new"]) {
    const headers = { authorization: `Basic ${btoa(`default:${password}`)}` };
    const response = await fetch(server.url("/api/v1/cluster"), { headers });
    await response.arrayBuffer();
    if (response.ok) accepted.push(password);
  }
  return accepted;
}

test("a replaced password stays invalid until the whole cluster restarts", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program });
  const servers = shardedServers(t);
  const flags = [...longLeaseFlags, `--cluster=${broker.address}`, "--requirepass=old"];
  const start = (node: string) =>
    servers.start([...flags, `--node-id=${node}`], join(servers.folder, node));
  const leads = (server: ServerProcess) => server.logged("Node is leading", "ever");

  const first = await start("n1");
  await leads(first);
  const ask = await servers.connect(first);
  await ask("AUTH", "old");
  assert.equal(await ask("CONFIG", "SET", "requirepass", "new"), "OK");

  // This node starts after the change, like a node in a rolling restart.
  const second = await start("n2");
  await until(async () => String(await acceptedBy(second)) === "new");
  await first.stop();
  await leads(second);
  assert.deepEqual(await acceptedBy(second), ["new"]);

  await second.stop();
  const restarted = await start("n2");
  await leads(restarted);
  assert.deepEqual(await acceptedBy(restarted), ["old"]);
});
