/** Nodes with two shards leave their cluster while money moves between keys of both. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { isTransientReplyError, isReplyError } from "../support/redis-errors.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import type { ServerProcess } from "../support/server-process.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

const accounts = Array.from({ length: 20 }, (_, n) => `account:${n}`);
const BALANCE = 1_000;
/**
 * The pause between a client's transfers, which keeps some in flight without saturating the CPU.
 */
const PAUSE_MS = 20;

/** Opens a connection that does not reconnect, and rejects pending commands when it fails. */
function connectTo(node: NodeProcess): Redis {
  const options = { retryStrategy: () => null, enableReadyCheck: false };
  return new Redis(node.ports.resp, "127.0.0.1", options).on("error", () => {});
}

/** Runs transfers through one node until stopped. Each is counted in keys and in documents. */
async function transfers(node: NodeProcess) {
  const clients = Array.from({ length: 4 }, () => connectTo(node));
  await must(clients[0]).mset(accounts.flatMap((account) => [account, BALANCE]));
  await must(clients[0]).call("BUCKET.CREATE", "journal");
  await must(clients[0]).call("BUCKET.DIVIDE", "journal");
  const state = { isOver: false };
  let done = 0;
  let next = 0;
  const run = async (at: number): Promise<void> => {
    for (; !state.isOver; await scenarioPause(PAUSE_MS)) {
      if (clients[at]?.status === "end") clients[at] = connectTo(node);
      const [from = "", to = ""] = [++next, 7 * next + 1].map((n) => accounts[n % accounts.length]);
      const transfer = must(clients[at]).multi().decrby(from, next).incrby(to, next);
      transfer.call("BUCKET.INSERT", "journal", "DOCS", "{}", "{}");
      const replies = await transfer.incr(`count:{${to}}`).exec().catch(unlessUnexpected);
      if (replies === undefined) continue;
      assert.deepEqual(
        replies?.map(([error]) => error),
        [null, null, null, null],
      );
      done++;
    }
  };
  const running = Promise.all(clients.map((_, at) => run(at)));
  return {
    /** Waits for 30 more acknowledged transfers and returns the total. */
    async more(): Promise<number> {
      const wanted = done + 30;
      await Promise.race([until(() => done >= wanted, { explain: () => node.log }), running]);
      return done;
    },
    end(): void {
      state.isOver = true;
      for (const client of clients) client.disconnect();
    },
  };
}

/** While a shard changes its leader, a transfer may be refused or lose its connection. */
function unlessUnexpected(error: unknown): undefined {
  if (isReplyError(error) && !isTransientReplyError(error)) throw error;
  return undefined;
}

test("detaching and backing up a sharded node preserves transaction atomicity", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  // Name the cluster, to check that shards, shutdown and --detach all use it to find the logs.
  const flags = [...twoShardFlags, ...failoverFlags, "--cluster-name=bank"];
  // The first node stops without its NATS servers, and then waits for several timeouts in a row.
  const optionsOf = async (name: string) => {
    return name === "n1" ? { flags: ["--cluster-timeout=1s"] } : {};
  };
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags, optionsOf });
  t.after(() => cluster.close());
  const { folder, start, connect } = shardedServers(t);
  const check = async (server: ServerProcess, acknowledged: number): Promise<string> => {
    const ask = await connect(server);
    const sum = async (keys: readonly string[]): Promise<number> => {
      const values = (await ask("MGET", ...keys)).split(",");
      return values.reduce((all, value) => all + Number(value), 0);
    };
    assert.equal(await sum(accounts), accounts.length * BALANCE);
    const count = await sum(accounts.map((key) => `count:{${key}}`));
    assert.ok(count >= acknowledged);
    assert.equal(await ask("BUCKET.COUNT", "journal"), String(2 * count));
    assert.equal(await ask("MSET", ...accounts.flatMap((key) => [key, "0"])), "OK");
    const { code, stderr } = await server.stop();
    assert.equal(code, 0, stderr);
    return stderr;
  };
  const [stays, stopped, killed] = [0, 1, 2].map((at) => must(cluster.nodes[at]));
  assert.ok(stays && stopped && killed);
  await waitForStableShards(stays, 2);
  const load = await transfers(stays);
  t.after(() => load.end());

  const beforeStop = await load.more();
  const end = await stopped.stop();
  assert.equal(end.code, 0);
  assert.doesNotMatch(end.stderr, /stopped at different points in time/);
  const beforeKill = await load.more();
  await killed.stop("SIGKILL");
  await load.more();

  await assert.rejects(start(["--detach"], killed.directory), /Add --cluster.*repair --yes/);
  const refused = await runCommand(["backup", killed.directory, join(folder, "none.backup")]);
  assert.match(refused.stderr, /shards are at different points in time/);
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

  const file = join(folder, "node.backup");
  const restored = join(folder, "restored");
  const backup = await runCommand(["backup", stopped.directory, file]);
  assert.equal(backup.code, 0, backup.stderr);
  assert.equal((await runCommand(["restore", file, restored])).code, 0);
  await check(await start([], restored), beforeStop);
  await check(await start(["--detach"], stopped.directory), beforeStop);
});
