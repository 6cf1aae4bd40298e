/** Two applications run on a real cluster while its shards keep changing leaders. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { requestShardAction } from "../../src/cli/cluster/remote-shards.ts";
import { connect } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";
import { rounds, testSeed } from "../support/torture.ts";
import { until } from "../support/until.ts";
import { loadSaas, SaasCustomers } from "./cluster/saas-customers.ts";
import { TransferBank } from "./cluster/transfer-bank.ts";

const NODES = 4;
const HANDOVERS = rounds(6, 50);

test(`a bank and examples/saas are exact through ${HANDOVERS} handovers`, async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const flags = [...twoShardFlags, ...longLeaseFlags];
  const nats = await openNatsAccount(program);
  const cluster = await ServerCluster.start(nats, { count: NODES, flags });
  const closers: (() => unknown)[] = [];
  t.after(() => Promise.all(closers.map((close) => close())).finally(() => cluster.close()));
  const { nodes } = cluster;
  const first = await cluster.leader();
  const leaderOf = async (shard: number) => {
    return (await waitForStableShards(first, NODES - 1)).shards[shard]?.leader;
  };
  await leaderOf(0);
  const addresses = nodes.map(({ ready }) => ready.grpc);
  const web = await connect(addresses);
  const worker = await connect(addresses.toReversed());
  closers.push(web.close, worker.close);

  const random = new SeededRandom(testSeed);
  const bank = new TransferBank(web, random);
  const app = await loadSaas(cluster.directory);
  const customers = new SaasCustomers(app, web);
  await Promise.all([bank.open(), app.configure(web)]);
  await requestShardAction(first.url(""), "divide", { bucket: "accounts" });
  bank.work(worker);
  app.startWorkers(worker);

  const handOver = async (shard: number): Promise<void> => {
    const wanted = bank.transferCount + 10;
    await until(() => bank.transferCount >= wanted);
    const leader = await leaderOf(shard);
    const others = nodes.filter(({ name }) => name !== leader);
    const node = must(others[Math.floor(random.next() * others.length)]).name;
    await requestShardAction(first.url(""), "move", { shard, node });
    await cluster.until(async () => (await leaderOf(shard)) === node);
  };
  const load = { isOver: false };
  const repeat = async (pauseMs: number, step: () => Promise<void>): Promise<void> => {
    for (; !load.isOver; await scenarioPause(pauseMs)) await step();
  };
  const working = Promise.all([
    repeat(10, () => bank.transfer()),
    repeat(10, () => bank.transfer()),
    repeat(300, () => bank.checkTotal()),
    repeat(100, () => customers.visit()),
  ]);
  try {
    for (let done = 0; done < HANDOVERS; done++) await Promise.race([working, handOver(done % 2)]);
  } finally {
    load.isOver = true;
  }
  await working;
  await Promise.all([bank.checkBalances(), customers.check()]);
  assert.doesNotMatch(nodes.map(({ log }) => log).join(""), /"level":[56]0/);
  t.diagnostic(`${bank.transferCount} transfers, ${customers.users.length} customers`);
});
