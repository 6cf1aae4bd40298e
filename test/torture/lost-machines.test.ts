/**
 * Five machines, each with a node and a NATS server, and three replicas. One machine is lost with
 * its disk, the cluster heals, and a second one is lost that shared a stream with the first.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { verifyReplicasMatch } from "../../src/cli/cluster/remote-cluster.ts";
import { collectBrokerReport } from "../../src/cluster/broker-report.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { DocumentBank } from "../support/document-bank.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { waitForStableReplicas } from "../support/settled-shards.ts";
import { until } from "../support/until.ts";

const SHARDS = 3;
const flags = [
  `--processes=${SHARDS}`,
  "--replicas=3",
  "--shard-ports=0",
  "--cluster-replace-after=5s",
  // The logs are trimmed, so that replacements must copy rows.
  "--memtable-size=1MB",
];
const valueOf = (key: string): string => key.padEnd(20_000, "x");

/** Returns the servers that have a current copy of each stream. */
async function currentCopies({ addresses: servers }: NatsCluster): Promise<string[][]> {
  const connection = await connectNatsCluster(servers);
  const place = { servers, shard: "0", shardCount: () => SHARDS };
  const { streams } = await collectBrokerReport(connection, place).finally(() =>
    connection.close(),
  );
  return streams.map(({ copies }) => {
    return copies.filter(({ state }) => state === "current").map(({ server }) => server);
  });
}

async function healed({ nats, nodes }: ServerCluster): Promise<string[][]> {
  const running = nodes.filter(({ isRunning }) => isRunning);
  const isRunning = (server: string): boolean => running.some(({ name }) => name === server);
  let streams: string[][] = [];
  await waitForStableReplicas(running);
  const isWhole = async (): Promise<boolean> => {
    streams = await currentCopies(nats);
    return streams.every((servers) => servers.filter(isRunning).length === 3);
  };
  await until(isWhole, { explain: () => JSON.stringify(streams) });
  return streams;
}

function clientOf(node: NodeProcess): Redis {
  return new Redis(node.ports.resp, "127.0.0.1", { commandTimeout: 30_000 }).on("error", () => {});
}

test("losing two of five machines one after the other loses no acknowledged write", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await NatsCluster.start(program, { serverCount: 5 });
  const cluster = await ServerCluster.start(nats, { flags, count: 5, hasMongo: true });
  const bank = new DocumentBank(cluster.nodes);
  t.after(() => bank.close().finally(() => cluster.close()));
  const streams = await healed(cluster);
  const first = await cluster.leader();
  const shared = streams.find((servers) => servers.includes(first.name)) ?? must(streams[0]);
  const second = must(cluster.nodes.find((node) => node !== first && shared.includes(node.name)));
  const survivor = must(cluster.nodes.find((node) => node !== first && node !== second));
  const redis = clientOf(survivor);
  const acknowledged: string[] = [];
  const run = { isOver: false };
  t.after(() => {
    run.isOver = true;
    redis.disconnect();
  });
  const writing = (async () => {
    for (let round = 0; !run.isOver; round++) {
      const keys = ["a", "b", "c", "d"].map((name) => `${name}${round}`);
      const reply = await redis.mset(keys.flatMap((key) => [key, valueOf(key)])).catch(String);
      if (reply === "OK") acknowledged.push(...keys);
      await scenarioPause(50);
    }
  })();
  await bank.create(survivor, SHARDS - 1);
  const transferring = (async () => {
    for (; !run.isOver; await scenarioPause(10)) await bank.transfer();
  })();
  const progress = (count: number) => {
    const keys = acknowledged.length + count;
    const transfers = bank.acknowledged.length + 10;
    const isMade = () => acknowledged.length > keys && bank.acknowledged.length > transfers;
    return Promise.race([cluster.until(isMade), transferring]);
  };
  await progress(400);
  for (const node of [first, second]) {
    const lostAt = performance.now();
    await Promise.all([node.stop("SIGKILL"), nats.kill(node.name)]);
    await healed(cluster);
    t.diagnostic(`${node.name} was replaced after ${Math.round(performance.now() - lostAt)} ms`);
    await progress(40);
  }
  run.isOver = true;
  await Promise.all([writing, transferring]);
  // The survivor's directory must still match the streams after they have moved.
  await survivor.stop();
  await survivor.start();
  await healed(cluster);
  for (const key of acknowledged) assert.ok((await redis.get(key)) === valueOf(key), key);
  await bank.audit();
  const { text, isEqual } = await verifyReplicasMatch(survivor.url(""));
  assert.ok(isEqual, text);
  assert.match(cluster.nodes.map(({ log }) => log).join(""), /Shard \d is joining here/);
  t.diagnostic(`${acknowledged.length} keys, ${bank.acknowledged.length} transfers`);
});
