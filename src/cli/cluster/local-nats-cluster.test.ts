import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../../test/support/cluster-deadlines.ts";
import { requireServer } from "../../../test/support/real-server.ts";
import { connectNatsCluster } from "../../log/jetstream/connect-nats.ts";
import { LocalNatsCluster } from "./local-nats-cluster.ts";

test("LocalNatsCluster runs three servers, one of which can be killed and started again", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const brokers = await LocalNatsCluster.start(program);
  t.after(() => brokers.stop());
  const [first = ""] = brokers.serverNames;
  await brokers.kill(first);
  const connection = await connectNatsCluster(brokers.addresses, longTimeoutOptions);
  assert.notEqual(connection.info?.server_name, first);
  await connection.close();
  await brokers.restart(first);
});
