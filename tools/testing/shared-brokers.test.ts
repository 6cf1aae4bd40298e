import assert from "node:assert/strict";
import { test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { NatsShardStream } from "../../src/log/jetstream/nats-shard-stream.ts";
import { longTimeoutOptions } from "../../test/support/cluster-deadlines.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { SharedBrokers } from "./shared-brokers.ts";

// Not a static import, for which the runner would start its own cluster.
const { openNatsAccount, sharedNatsVariable } = await import("../../test/support/nats-account.ts");

test("SharedBrokers gives each test an account, and runs only while it is needed", async (t) => {
  if (requireServer(t, "nats-server") === undefined) return;
  const before = process.env;
  t.after(() => void (process.env = before));
  const other = ["src/base/key.test.ts"];
  const sharing = [["test/server/transfer.test.ts"], ["src/cluster/nats-peer-messaging.test.ts"]];
  const brokers = new SharedBrokers([other, ...sharing], { ...before, [sharedNatsVariable]: "" });
  t.after(() => brokers.stop());
  assert.equal(await brokers.during(other, async (given) => given[sharedNatsVariable]), "");

  const used: (readonly string[])[] = [];
  for (const group of sharing) {
    await brokers.during(group, async (environment) => {
      process.env = environment;
      const { addresses } = await openNatsAccount("unused");
      used.push(addresses);
      const connection = await connectNatsCluster(addresses, longTimeoutOptions);
      t.after(() => connection.close());
      const manager = await jetstreamManager(connection, { timeout: longTimeoutOptions.timeoutMs });
      assert.deepEqual(await manager.streams.names().next(), []);
      await NatsShardStream.open(connection, { shard: "0", replicas: 3 });
      await connection.close();
    });
  }
  const [first = [], second = []] = used;
  assert.equal(first[0]?.split("@")[1], second[0]?.split("@")[1], "The servers are the same");
  await assert.rejects(connectNatsCluster(first), /connection refused/);
});
