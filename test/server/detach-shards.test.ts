/** Nodes with two shards leave their cluster while money moves between keys of both. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { readShards } from "../../src/cli/cluster/remote-shards.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import type { ServerProcess } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";

const accounts = Array.from({ length: 20 }, (_, n) => `account:${n}`);
const BALANCE = 1_000;

async function until(isSo: () => boolean | Promise<boolean>, node: NodeProcess): Promise<void> {
  for (const end = performance.now() + 120_000; !(await isSo()); await sleep(100)) {
    assert.ok(performance.now() < end, node.log);
  }
}

async function isSpread(node: NodeProcess): Promise<boolean> {
  const status = await readShards(node.url("")).catch(() => undefined);
  const ready = status?.shards.filter(({ isUp, followers }) => isUp && followers.length === 2);
  return status?.isMoving === false && ready?.length === 2;
}

/** Transfers through one node, until they are ended. Each counts itself. */
async function transfers(node: NodeProcess) {
  const options = { autoResendUnfulfilledCommands: false };
  const connect = () => new Redis(node.ports.resp, "127.0.0.1", options).on("error", () => {});
  const clients = Array.from({ length: 4 }, connect);
  await must(clients[0]).mset(accounts.flatMap((account) => [account, BALANCE]));
  const state = { isOver: false };
  let [done, next] = [0, 0];
  const run = async (client: Redis): Promise<void> => {
    while (!state.isOver) {
      const [from = "", to = ""] = [++next, 7 * next + 1].map((n) => accounts[n % accounts.length]);
      const transfer = client.multi().decrby(from, next).incrby(to, next).incr(`count:{${to}}`);
      const replies = await Promise.race([transfer.exec().catch(() => null), sleep(500, null)]);
      if (replies?.every(([error]) => error === null) === true) done++;
    }
  };
  for (const client of clients) void run(client);
  return {
    /** Resolves with how many are acknowledged, when that is some more than now. */
    async more(): Promise<number> {
      const wanted = done + 30;
      await until(() => done >= wanted, node);
      return done;
    },
    end(): void {
      state.isOver = true;
      for (const client of clients) client.disconnect();
    },
  };
}

test("a node with shards is detached and backed up with whole transactions", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const flags = ["--processes", "2", "--shard-ports", "0"];
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags });
  t.after(() => cluster.close());
  const { folder, start, connect } = shardedServers(t);
  const check = async (server: ServerProcess, acknowledged: number): Promise<string> => {
    const ask = await connect(server);
    const sum = async (keys: readonly string[]): Promise<number> => {
      const values = (await ask("MGET", ...keys)).split(",");
      return values.reduce((all, value) => all + Number(value), 0);
    };
    assert.equal(await sum(accounts), accounts.length * BALANCE);
    assert.ok((await sum(accounts.map((key) => `count:{${key}}`))) >= acknowledged);
    assert.equal(await ask("MSET", ...accounts.flatMap((key) => [key, "0"])), "OK");
    const { code, stderr } = await server.stop();
    assert.equal(code, 0, stderr);
    return stderr;
  };
  const [stays, stopped, killed] = [0, 1, 2].map((at) => must(cluster.nodes[at]));
  assert.ok(stays && stopped && killed);
  await until(() => isSpread(stays), stays);
  const load = await transfers(stays);
  t.after(() => load.end());

  const beforeStop = await load.more();
  const end = await stopped.stop();
  assert.equal(end.code, 0);
  assert.doesNotMatch(end.stderr, /stay at different moments/);
  const beforeKill = await load.more();
  await killed.stop("SIGKILL");
  await load.more();

  await assert.rejects(start(["--detach"], killed.directory), /Add --cluster.*repair --yes/);
  const refused = await runCommand(["backup", killed.directory, join(folder, "none.backup")]);
  assert.match(refused.stderr, /shards are of different moments/);
  const servers = ["--cluster", cluster.nats.addresses.join(",")];
  const completed = await start([...flags, ...servers, "--detach"], killed.directory);
  load.end();
  const reloaded = completed.logged("The settings were reloaded");
  completed.signal("SIGHUP");
  await reloaded;
  assert.doesNotMatch(await check(completed, beforeKill), /only with a restart/);

  await cluster.nats.stop();
  const alone = await stays.stop();
  assert.equal(alone.code, 0, alone.stderr);
  assert.match(alone.stderr, /"level":40.*--detach will need --cluster/);
  assert.equal((await runCommand(["repair", "--yes", stays.directory])).code, 0);
  const repaired = await start([], stays.directory);
  assert.equal(await (await connect(repaired))("EXISTS", ...accounts), String(accounts.length));
  await repaired.stop();

  const [file, restored] = [join(folder, "node.backup"), join(folder, "restored")];
  const backup = await runCommand(["backup", stopped.directory, file]);
  assert.equal(backup.code, 0, backup.stderr);
  assert.equal((await runCommand(["restore", file, restored])).code, 0);
  await check(await start([], restored), beforeStop);
  await check(await start(["--detach"], stopped.directory), beforeStop);
});
