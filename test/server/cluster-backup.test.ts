/** A cluster is backed up while it runs, and restored as one server and as a smaller cluster. */
import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { must } from "../../src/base/assert.ts";
import { backupToFile } from "../../src/cli/backup/make-backup.ts";
import { verifyBackupFiles, restoreBackupFiles } from "../../src/cli/backup/restore-file.ts";
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import { open } from "../../src/engine/open/open.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { longTimeoutOptions, longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NatsAccount } from "../support/nats-account.ts";
import { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import { until } from "../support/until.ts";

/** Small sizes force rows and points into files, so that the log gets trimmed. */
const small = ["--memtable-size", "64kB", "--series-head-size", "64kB", "--log-keep", "20MB"];
/** Writes are throttled, so that the database changes during backups but stays small. */
const WRITE_PAUSE_MS = 10;
const points = 5_000;
const value = "v".repeat(2_000);

function linkTo(node: NodeProcess): Promise<PipelinedRespClient> {
  return PipelinedRespClient.open({ host: "127.0.0.1", port: node.ports.resp });
}

async function query(node: NodeProcess, q: string): Promise<string> {
  const url = node.url(`/query?db=db&q=${encodeURIComponent(q)}`);
  return (await fetch(url, { method: "POST" })).text();
}

/** Increments a counter and writes a key for each value, until it is stopped. */
function keepWriting(link: PipelinedRespClient) {
  const writer = { count: 0, isStopped: false };
  const done = (async () => {
    while (!writer.isStopped) {
      await link.run([["MULTI"], ["INCR", "count"], ["SET", writer.count, value], ["EXEC"]]);
      writer.count++;
      await scenarioPause(WRITE_PAUSE_MS);
    }
  })();
  return Object.assign(writer, { done });
}

/** Restores the backups as a standalone database and returns the counter. */
async function countIn(files: readonly string[], to: string): Promise<number> {
  await restoreBackupFiles(files, { to });
  const db = await open(to);
  try {
    const count = Number(String(await db.keys.get("count")));
    assert.equal(String(await db.keys.get(String(count - 1))), value);
    assert.equal(await db.keys.get(String(count)), undefined);
    return count;
  } finally {
    await db.close();
  }
}

/** Deletes all streams, which resets the NATS servers to an empty state. */
async function deleteStreams(nats: NatsAccount): Promise<void> {
  const connection = await connectNatsCluster(nats.addresses, longTimeoutOptions);
  const { streams } = await jetstreamManager(connection, { timeout: 60_000 });
  for (const name of ["cronosdb-log-0", "cronosdb-log-0-lease"]) await streams.delete(name);
  await connection.close();
}

test("any node can back up a cluster, which can be restored with a different size", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-cluster-backup-"));
  const at = (name: string): string => join(directory, name);
  const nats = await openNatsAccount(program);
  const optionsOf = async (name: string) => ({ flags: [...small, "--backup-dir", at(name)] });
  const cluster = await ServerCluster.start(nats, { flags: longLeaseFlags, optionsOf });
  const restored: NodeProcess[] = [];
  t.after(async () => {
    await Promise.all(restored.map((node) => node.stop("SIGKILL")));
    await cluster.close();
    await rm(directory, { recursive: true });
  });
  const leader = await cluster.settled();
  const follower = must(cluster.followers(leader)[0]);
  await query(leader, "CREATE DATABASE db");
  const body = Array.from({ length: points }, (_, n) => `m,h=${n % 9} v=${n} ${n + 1}`).join("\n");
  assert.equal((await fetch(leader.url("/write?db=db"), { method: "POST", body })).status, 204);

  const link = await linkTo(leader);
  const writer = keepWriting(link);
  await cluster.until(() => writer.count > 100);
  const before = writer.count;
  const made = await runCommand(["backup", follower.url(""), at("full")]);
  assert.equal(made.code, 0, made.stderr);
  await backupToFile({ from: leader.url(""), to: at("other") });
  writer.isStopped = true;
  await writer.done;
  link.close();
  await backupToFile({ from: follower.url(""), to: at("newer"), since: at("other") });
  assert.ok((await countIn([at("full")], at("alone"))) >= before);
  assert.equal(await countIn([at("other"), at("newer")], at("all")), writer.count);

  for (const { name } of cluster.nodes) {
    const own = async () => (await readdir(at(name))).filter((file) => file.endsWith(".backup"));
    await cluster.until(async () => (await own()).length > 0);
    await verifyBackupFiles((await own()).map((file) => join(at(name), file)));
  }

  await Promise.all(cluster.nodes.map((node) => node.stop("SIGKILL")));
  await deleteStreams(nats);
  await restoreBackupFiles([at("other"), at("newer")], { to: at("m1") });
  for (const name of ["m1", "m2"]) {
    const place = { name, directory: at(name), servers: nats.addresses };
    const node = await NodeProcess.plan({ ...place, flags: longLeaseFlags });
    restored.push(node);
    await node.start();
  }
  const second = must(restored[1]);
  const counted = new RegExp(`,${points}\\]`);
  // The node serves stale reads from its local rows once it has copied them.
  const stale = second.url("/query?db=db&stale=true&q=SELECT+count(v)+FROM+m");
  await until(async () => {
    const nodes = (await second.view())?.nodes ?? [];
    const own = nodes.find(({ name }) => name === second.name);
    return own?.role === "following" && own.index > 0;
  });
  await until(async () => counted.test(await (await fetch(stale)).text()));
  const again = await linkTo(second);
  assert.equal(await again.request(["INCR", "count"]), writer.count + 1);
  again.close();
});
