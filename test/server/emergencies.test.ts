/** Follows the procedures under "Emergencies" in docs/operations/cluster.md step by step. */
import assert from "node:assert/strict";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import {
  fetchClusterAndShardStatus,
  formatClusterAndShardStatus,
} from "../../src/cli/cluster/read-status.ts";
import { openOnDiskBaseTree } from "../../src/engine/open/open-file-tree.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { NetworkLink } from "../support/network-link.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import { startNode } from "../support/start-node.ts";
import { until } from "../support/until.ts";

const portOf = (address: string): number => Number(address.split(":").at(-1));

/** Starts three nodes on three brokers. The first broker can be isolated from the others. */
async function clusterWithLinks(t: TestContext, program: string) {
  const nowhere = await NetworkLink.to(0);
  nowhere.state = "refused";
  const links: { readonly from: string; readonly link: NetworkLink }[] = [];
  const route = async (from: string, to: string, address: string): Promise<string> => {
    if (from > to) return nowhere.address;
    const link = await NetworkLink.to(portOf(address));
    links.push({ from, link });
    return link.address;
  };
  const between = { route, advertised: nowhere.address };
  const nats = await NatsCluster.start(program, { between });
  const [own = "", ...others] = nats.addresses;
  // Block the other brokers initially, so that the first node connects to the first broker.
  const toOthers = await Promise.all(others.map((address) => NetworkLink.to(portOf(address))));
  for (const link of toOthers) link.state = "refused";
  const servers = [own, ...toOthers.map(({ address }) => address)];
  const optionsOf = async (name: string) => (name === "n1" ? { servers } : {});
  const cluster = await ServerCluster.start(nats, { optionsOf });
  for (const link of toOthers) link.state = "open";
  t.after(async () => {
    await cluster.close();
    for (const link of [nowhere, ...toOthers, ...links.map((each) => each.link)]) link.close();
  });
  const setFirst = (state: NetworkLink["state"]): void => {
    for (const { from, link } of links) if (from === "n1") link.state = state;
  };
  return { cluster, own, others, setFirst };
}

/** Polls `cluster status` until its output matches. Every attempt must return a status. */
async function statusWith(node: NodeProcess, ...wanted: readonly RegExp[]): Promise<string> {
  let last = "";
  const probe = async () => {
    last = formatClusterAndShardStatus(await fetchClusterAndShardStatus(node.url("")));
    return wanted.every((each) => each.test(last)) && last;
  };
  return until(probe, { explain: () => `${last}\n${node.log}` });
}

/** Returns the names of the NATS servers that the status reports as failed. */
function blamed(status: string): string {
  const names = /^NATS server (.*?) (?:cannot be reached|runs, but|is missing records)/gm;
  return Array.from(status.matchAll(names), ([, named]) => named).join(", ");
}

async function check(node: NodeProcess, command: string, expected: string): Promise<void> {
  const client = await node.connect();
  await client.check(command, `${expected}\r\n`).finally(() => client.close());
}

test("status names the brokers that fail, and service returns with them", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { cluster, own, others, setFirst } = await clusterWithLinks(t, program);
  await cluster.settled();
  const node = must(cluster.nodes[1]);
  await check(node, "SET key 1", "+OK");

  setFirst("refused");
  for (const each of cluster.nodes) {
    const cutOff = await statusWith(each, /runs, but is cut off/, /^cronosdb-log-0 +2 of 3/m);
    assert.equal(blamed(cutOff), own, cutOff);
  }
  await check(await cluster.settled(), "GET key", "$1\r\n1");
  setFirst("open");
  await statusWith(node, /^cronosdb-log-0 +3 of 3/m, /^cronosdb-log-0-lease +3 of 3/m);

  await Promise.all(["n2", "n3"].map((name) => cluster.nats.kill(name)));
  await statusWith(node, /^There is no leader/m, /no leader for stream/);
  const { code, stdout, stderr } = await runCommand(["cluster", "status", node.url("")]);
  assert.deepEqual([code, stderr], [1, "cronosdb: There is no leader\n"]);
  const stopped = others.map((address) => `${address} (connection refused)`);
  assert.equal(blamed(stdout), stopped.join(", "), stdout);
  assert.match(stdout, /Start them/);

  await Promise.all(["n2", "n3"].map((name) => cluster.nats.restart(name)));
  await check(await cluster.settled(), "INCR key", ":2");
});

test("streams that are lost under a running node are named in its log and status", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program });
  const { server } = await startNode(t, [`--cluster=${broker.address}`, "--node-id=n1"]);
  await broker.restart((store) => rm(store, { recursive: true }));
  await server.logged("The NATS servers no longer have stream cronosdb-log-0", "ever");
  const status = formatClusterAndShardStatus(await fetchClusterAndShardStatus(server.url("")));
  assert.match(status, /no longer have stream cronosdb-log-0, cronosdb-log-0-lease: .*log is lost/);
  assert.doesNotMatch(status, /election/);
});

test("verify names a node with a changed row, until it has been copied again", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program });
  const nats = { addresses: [broker.address], stop: async () => {} };
  const cluster = await ServerCluster.start(nats, { flags: longLeaseFlags });
  t.after(() => cluster.close());
  const leader = await cluster.settled();
  const node = must(cluster.followers(leader)[0]);
  const verify = async () => {
    await cluster.settled();
    return runCommand(["cluster", "verify", leader.url("")]);
  };
  await check(leader, "SET key original", "+OK");
  assert.equal((await verify()).code, 0);

  await node.stop();
  await changeValue(node.directory, "original", "modified");
  await node.start();
  const differing = await verify();
  assert.equal(differing.stdout, `${node.name}: its rows differ from the others'\n`);
  assert.equal(differing.code, 1, differing.stderr);
  await statusWith(leader, new RegExp(`^ALARM: ${node.name} has different rows`, "m"));

  await node.stop();
  await rename(node.directory, `${node.directory}-differing`);
  await node.start();
  const equal = await verify();
  assert.equal(equal.code, 0, equal.stdout + equal.stderr);
  await until(async () => (await leader.view())?.differing?.length === 0);
});

/** Changes a value through the store's API, so that its checksums stay valid. */
async function changeValue(directory: string, from: string, to: string): Promise<void> {
  const base = await openOnDiskBaseTree(new RealDisk(), join(directory, "store"), {
    warn: () => {},
  });
  try {
    const rows = Array.from(base.range("", undefined), ([key, value]) => {
      return { key, text: Buffer.from(value).toString("latin1") };
    });
    const { key, text } = must(rows.find((row) => row.text.includes(from)));
    const value = Buffer.from(text.replace(from, to), "latin1");
    await base.write([{ kind: "put", key, value }], base.appliedIndex);
  } finally {
    await base.close();
  }
}
