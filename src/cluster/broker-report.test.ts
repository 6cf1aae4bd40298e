import assert from "node:assert/strict";
import { test } from "node:test";
import { patient } from "../../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../../test/support/nats-cluster.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { connectNode } from "./connect-node.ts";

test("brokerReport() has each server and each copy, also when one is gone", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await NatsCluster.start(program);
  t.after(() => cluster.stop());
  const { addresses, serverNames } = cluster;
  const place = { ...patient, servers: addresses, shard: "s", node: "n" };
  const connection = await connectNode(place);
  t.after(() => connection.close());
  const { servers, streams, findings } = await connection.report();
  assert.deepEqual(servers.map(({ address }) => address), addresses);
  assert.deepEqual(servers.map(({ says }) => says?.name), serverNames);
  assert.deepEqual(servers.map(({ says }) => says?.payloadBytesMax), Array(3).fill(8_388_608));
  assert.deepEqual(streams.map(({ stream }) => stream), ["cronosdb-log-s", "cronosdb-log-s-lease"]);
  for (const { copies, wanted } of streams) {
    assert.equal(wanted, 3);
    assert.deepEqual(copies.map(({ server }) => server).toSorted(), serverNames);
  }
  // Copies of a new stream may need a moment.
  const others = findings.filter(({ kind }) => kind !== "late sync" && kind !== "late copies");
  assert.deepEqual(others, []);

  const madeAt = connection.logMadeAt;
  await cluster.kill("n2");
  const again = await connectNode(place);
  t.after(() => again.close());
  // Whoever answers: it is the same stream.
  assert.equal(again.logMadeAt, madeAt);
  const after = await again.report();
  assert.equal(after.servers[1]?.says, undefined);
  const [away] = after.findings;
  assert.equal(away?.kind, "server away");
  assert.ok(away.text.includes(`${addresses[1] ?? ""} (connection refused)`), away.text);
});
