import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../../test/support/nats-cluster.ts";
import { startBroker } from "../../test/support/one-broker.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { until, untilEqual } from "../../test/support/until.ts";
import { connectNode } from "./connect-node.ts";
import type { NodeConnection } from "./connect-node.ts";

test("collectBrokerReport() lists each server and each copy while a server is replaced", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await NatsCluster.start(program);
  t.after(() => cluster.stop());
  const { addresses, serverNames, monitors } = cluster;
  const place = { ...longTimeoutOptions, servers: addresses, monitors, shard: "s", node: "n" };
  const connection = await connectNode(place);
  t.after(() => connection.close());
  const { servers, streams, findings } = await connection.report();
  assert.deepEqual(
    servers.map(({ address }) => address),
    addresses,
  );
  assert.deepEqual(
    servers.map(({ says }) => says?.name),
    serverNames,
  );
  assert.deepEqual(
    servers.map(({ says }) => says?.payloadBytesMax),
    Array(3).fill(8_388_608),
  );
  const syncs = servers.map(({ says }) => says?.version.startsWith("2.9.") === false);
  assert.deepEqual(
    servers.map(({ syncsAlways }) => syncsAlways),
    syncs,
  );
  assert.deepEqual(
    streams.map(({ stream }) => stream),
    ["cronosdb-log-s", "cronosdb-log-s-lease"],
  );
  for (const { copies, wanted } of streams) {
    assert.equal(wanted, 3);
    assert.deepEqual(copies.map(({ server }) => server).toSorted(), serverNames);
  }
  // The copies of a new stream may need a moment to become current.
  const others = findings.filter(({ kind }) => kind !== "late sync" && kind !== "late copies");
  const ofVersion = syncs.includes(false) ? ["unsafe version"] : [];
  assert.deepEqual(
    others.map(({ kind }) => kind),
    ofVersion,
  );

  // The other servers learn of a new stream's subject with a delay, and requests have no responder
  // until then.
  const append = ({ log }: NodeConnection, sequence: number) => {
    return until(async () => {
      await log.publish(sequence, 0, Buffer.from("more"));
      return (await log.state().catch(() => undefined))?.lastSequence === sequence;
    });
  };
  await append(connection, 1);
  const madeAt = connection.logMadeAt;
  await cluster.kill("n2");
  const again = await connectNode(place);
  t.after(() => again.close());
  // Every server must report the same stream.
  assert.equal(again.logMadeAt, madeAt);
  const after = await again.report();
  assert.equal(after.servers[1]?.says, undefined);
  const away = after.findings[ofVersion.length];
  assert.equal(away?.kind, "server away");
  assert.ok(away.text.includes(`${addresses[1] ?? ""} (connection refused)`), away.text);

  // The steps of "Replace a NATS server" in docs/operations/cluster.md.
  await append(again, 2);
  await cluster.loseDisk("n2");
  await cluster.restart("n2");
  await untilEqual(async () => {
    const log = (await again.report().catch(() => undefined))?.streams[0];
    return log?.copies.map(({ state, lastSequence }) => `${state} ${lastSequence}`);
  }, Array(3).fill("current 2"));
  await cluster.kill("n1");
  await append(again, 3);
});

test("collectBrokerReport() never takes sync_interval for granted", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program });
  const cases = [
    [[broker.monitor], false, /acknowledges writes before they are on its disk/],
    [[], undefined, /not verified/],
    [[`${broker.monitor}/elsewhere`], undefined, /not verified/],
  ] as const;
  for (const [monitors, syncsAlways, expected] of cases) {
    const place = {
      ...longTimeoutOptions,
      servers: [broker.address],
      monitors,
      shard: "s",
      node: "n",
    };
    const connection = await connectNode(place);
    t.after(() => connection.close());
    const {
      servers: [server],
      findings,
    } = await connection.report();
    assert.equal(server?.syncsAlways, syncsAlways);
    // An old version cannot sync, whatever its settings are.
    const isOld = findings.some(({ text }) => text.includes("2.15 or newer"));
    if (!isOld) assert.match(findings.at(-1)?.text ?? "", expected);
  }
});
