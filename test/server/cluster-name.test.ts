/** Tests two clusters that share one NATS account. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { startNode } from "../support/start-node.ts";

test("clusters with different names share no stream and no subject", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  t.after(() => nats.stop());
  const observer = await connectNatsCluster(nats.addresses, longTimeoutOptions);
  t.after(() => observer.close());
  const seen = new Set<string>();
  // Avoid ">", or requests to absent nodes would find a subscriber and time out.
  const subscriptions = ["cronosdb.>", "_INBOX.>", "cronosdb-staging.log.*"].map((pattern) => {
    return observer.subscribe(pattern, { callback: (_, { subject }) => void seen.add(subject) });
  });
  await observer.flush();

  // Both nodes use the same id, which a single cluster would reject.
  const flags = ["--cluster", nats.addresses.join(","), "--node-id", "n1"];
  const { client: staging } = await startNode(t, [...flags, "--cluster-name", "staging"]);
  await staging.check("SET key staging", "+OK\r\n");
  await Promise.all(subscriptions.map((subscription) => subscription.drain()));
  const logs = ["cronosdb-staging.log.0", "cronosdb-staging.log.0-lease"];
  assert.deepEqual([...seen].toSorted(), logs);

  const { client: production } = await startNode(t, flags);
  await production.check("SET key production NX", "+OK\r\n");
  await staging.check("FLUSHALL", "+OK\r\n");
  await production.check("GET key", "$10\r\nproduction\r\n");
  const { streams } = await jetstreamManager(observer, { timeout: longTimeoutOptions.timeoutMs });
  assert.deepEqual((await streams.names().next()).toSorted(), [
    "cronosdb-log-0",
    "cronosdb-log-0-lease",
    "cronosdb-staging-log-0",
    "cronosdb-staging-log-0-lease",
  ]);
});
