import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../test/support/cluster-deadlines.ts";
import { natsAccountConfig, withoutAccountInfo } from "../../test/support/nats-permissions.ts";
import { startBroker } from "../../test/support/one-broker.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { connectNode } from "./connect-node.ts";

const MB = 2 ** 20;

test("freeBytes() is what the nearest known limit leaves after all shards", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const required = natsAccountConfig("max_file: 200MB, max_bytes_required: true");
  const denied = natsAccountConfig("max_file: 32MB", withoutAccountInfo);
  const cases = [
    { name: "unknown", storeMax: "32MB", freeMb: Infinity },
    { name: "server", storeMax: "32MB", isMonitored: true, freeMb: 29 },
    { name: "account", settings: natsAccountConfig("max_file: 32MB"), freeMb: 29 },
    { name: "denied", settings: denied, freeMb: Infinity },
    { name: "stream", settings: required, freeMb: 19 },
  ];
  for (const { name, freeMb, isMonitored, ...options } of cases) {
    const broker = await startBroker(t, { program, ...options });
    const servers = [options.settings === undefined ? broker.address : `u:p@${broker.address}`];
    const monitors = isMonitored === true ? [broker.monitor] : [];
    const place = { ...longTimeoutOptions, servers, monitors, node: "n", logBytesMax: 20 * MB };
    const own = await connectNode({ ...place, shard: "0", shardCount: () => 2 });
    const other = await connectNode({ ...place, shard: "1" });
    const warnings: string[] = [];
    try {
      own.watch((message) => warnings.push(message));
      await own.log.publish(1, 0, Buffer.alloc(MB));
      await other.log.publish(1, 0, Buffer.alloc(2 * MB));
      for (let times = 0; times < 3; times++) {
        assert.equal(Math.round((await own.brokerSpace.freeBytes()) / MB), freeMb, name);
      }
      assert.equal(Math.round((await own.brokerSpace.otherLogsBytes()) / MB), 2, name);
      assert.deepEqual(warnings, [], name);
      assert.ok(broker.log().split("Violation").length <= 2, broker.log());
    } finally {
      await Promise.all([own.close(), other.close()]);
    }
  }
});
