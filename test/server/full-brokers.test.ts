/** A broker that is full, because the log is kept for a node that is missing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "redis";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { startNode } from "../support/start-node.ts";
import { until } from "../support/until.ts";

test("a full broker is trimmed, while reads go on", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program, storeMax: "24MB" });
  const flags = (node: string) => {
    return ["--cluster", broker.address, "--node-id", node, "--memtable-size", "1MB"];
  };
  const { server } = await startNode(t, flags("n1"));
  const missing = await startNode(t, flags("n2"), "following");
  const isEqual = async () => (await runCommand(["cluster", "verify", server.url("")])).code === 0;
  await until(isEqual);
  await missing.server.stop("SIGKILL");
  const view = async () => (await fetch(server.url("/api/v1/cluster"))).text();
  await until(async () => (await view()).includes('"gone"'));

  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  t.after(() => client.destroy());
  await client.connect();
  const value = "x".repeat(250_000);
  const refused = new Set<number>();
  for (let count = 0; count < 200; count++) {
    await until(async () => {
      const isStored = await client.set(`key${count % 4}`, value).then(Boolean, () => false);
      if (!isStored) refused.add(count);
      assert.equal(await client.exists("key0"), 1);
      return isStored;
    });
  }
  // How often it is full depends on how fast the node flushes; log-room.test.ts has the rest.
  assert.ok(refused.size > 0);
  await server.logged("The NATS servers are full, with 2", "ever");

  await startNode(t, flags("n2"), "following");
  await until(isEqual);
});
