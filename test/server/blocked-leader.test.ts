/**
 * Tests a leader whose event loop is blocked for longer than its lease, as by a large transaction.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterView } from "../../src/cluster/cluster-view.ts";
import { writePemFiles } from "../support/certificates.ts";
import { operatorSetup } from "../support/nats-keys.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { startNode } from "../support/start-node.ts";

/** How long real work takes depends on the machine, so a signal blocks the main thread. */
const blocker = `
if (require("node:worker_threads").isMainThread) {
  process.on("SIGUSR2", () => {
    require("node:fs").writeSync(2, "Blocked\\n");
    for (const until = performance.now() + 7000; performance.now() < until; );
  });
}`;

test("a busy leader keeps its lease, and commands that waited succeed", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { settings, creds } = operatorSetup();
  const { address } = await startBroker(t, { program, settings });
  const files = writePemFiles(t, { creds, blocker });
  const flags = (node: string) => {
    const access = ["--cluster-creds", files.creds, "--cluster-name", "busy"];
    return ["--cluster", address, ...access, "--node-id", node, "--cluster-lease=4s"];
  };
  const environment = { NODE_OPTIONS: `--require ${files.blocker}` };
  const n1 = await startNode(t, flags("n1"), "leading", { environment });
  const n2 = await startNode(t, flags("n2"), "following");
  await n2.client.check("SET key value", "+OK\r\n");

  const blocked = n1.server.logged("Blocked");
  n1.server.signal("SIGUSR2");
  await blocked;
  await Promise.all([n1, n2].map(({ client }) => client.check("GET key", "$5\r\nvalue\r\n")));
  const view = (await (await fetch(n2.server.url("/api/v1/cluster"))).json()) as ClusterView;
  assert.deepEqual([view.leader, view.epoch], ["n1", 1]);
});
