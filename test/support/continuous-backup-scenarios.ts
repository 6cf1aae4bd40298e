/** Servers that back up to MinIO are killed and lose their disks, while the store fails now and then. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { ContinuousBackupStatus } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { countedTransactions, startCountingWriter } from "./counting-writer.ts";
import { bucket, startMinio } from "./minio.ts";
import type { Minio } from "./minio.ts";
import { openNatsAccount } from "./nats-account.ts";
import { requireServer } from "./real-server.ts";
import { ServerCluster } from "./server-cluster.ts";
import { runCommand } from "./server-process.ts";
import { shardedServers } from "./sharded-server.ts";
import { testSeed } from "./torture.ts";
import { until } from "./until.ts";

const url = `s3://${bucket}/shop`;
const key = ["--backup-key", "a key of enough characters"];
const backupFlags = ["--backup-url", url, "--backup-sync-interval", "200ms", ...key];
/** The log is trimmed many times during a test. */
const small = ["--memtable-size", "256kB", "--segment-size", "1MB"];

async function withMinio(t: TestContext) {
  const program = requireServer(t, "minio");
  if (program === undefined) return undefined;
  const minio = await startMinio(program);
  t.after(() => minio.stop());
  return { minio, ...shardedServers(t, { environment: minio.environment }) };
}

function failSometimes(minio: Minio): void {
  const random = new SeededRandom(testSeed);
  minio.fault = () => (["503", "cut", "lost"] as const)[random.below(9)];
}

async function statusOf(server: {
  url(path: string): string;
}): Promise<ContinuousBackupStatus | undefined> {
  const status = await (await fetch(server.url("/api/v1/server"))).json();
  return (status as { continuousBackup?: ContinuousBackupStatus }).continuousBackup;
}

/** Waits until the writer has gone on, and the backup has passed this moment. Returns a count in it. */
async function backedUp(writer: { readonly count: number }, minio: Minio): Promise<number> {
  const wanted = writer.count + 100;
  await until(() => writer.count > wanted);
  const time = Date.now();
  await until(async () => {
    const { code, stdout } = await runCommand(["restore", "--check", url, ...key], {
      ...minio.environment,
      AWS_ENDPOINT_URL: minio.directEndpoint,
    });
    return code === 0 && Date.parse(must(/as of (\S+)/.exec(stdout)?.[1])) > time;
  });
  return wanted;
}

export async function loseContainer(t: TestContext, processes: string): Promise<void> {
  const world = await withMinio(t);
  if (world === undefined) return;
  const { minio, dataDir, start } = world;
  const flags = [...backupFlags, ...small, "--restore-if-empty", "--processes", processes];
  failSometimes(minio);
  let server = await start(flags);
  const writer = startCountingWriter(() => server.respPort);
  t.after(() => writer.stop());
  await backedUp(writer, minio);
  await server.stop("SIGKILL");
  server = await start(flags);
  const safe = await backedUp(writer, minio);
  await server.stop("SIGKILL");
  await writer.stop();

  const replacement = await start(flags, `${dataDir}-2`);
  assert.ok((await countedTransactions(replacement.respPort)) >= safe);
  const next = startCountingWriter(() => replacement.respPort);
  t.after(() => next.stop());
  await replacement.logged("A new generation", "ever");
  await backedUp(next, minio);
  minio.fault = () => undefined;
  await next.stop();
  assert.equal((await replacement.stop()).code, 0);
  assert.equal(
    await countedTransactions((await start(flags, `${dataDir}-3`)).respPort),
    next.count,
  );
}

export async function loseCluster(t: TestContext, processes: string): Promise<void> {
  const nats = requireServer(t, "nats-server");
  const world = nats === undefined ? undefined : await withMinio(t);
  if (nats === undefined || world === undefined) return;
  const { minio, dataDir, start } = world;
  const cluster = await ServerCluster.start(await openNatsAccount(nats), {
    flags: [...backupFlags, ...(processes === "1" ? [] : ["--processes", processes])],
    optionsOf: async () => ({ environment: minio.environment }),
  });
  t.after(() => cluster.close());
  failSometimes(minio);
  let leader = await cluster.settled();
  const writer = startCountingWriter(() => leader.ports.resp);
  t.after(() => writer.stop());
  await backedUp(writer, minio);
  await leader.stop("SIGKILL");
  leader = await cluster.leader(leader);
  await backedUp(writer, minio);
  minio.fault = () => undefined;
  await writer.stop();
  const count = await countedTransactions(leader.ports.resp);
  await Promise.all(cluster.nodes.filter((it) => it.isRunning).map((node) => node.stop()));
  rmSync(cluster.directory, { recursive: true });
  const restored = await runCommand(["restore", url, dataDir, ...key], minio.environment);
  assert.equal(restored.code, 0, restored.stderr);
  assert.equal(await countedTransactions((await start()).respPort), count);
}

export async function outlastOutage(t: TestContext): Promise<void> {
  const world = await withMinio(t);
  if (world === undefined) return;
  const { minio, folder, start, connect } = world;
  const server = await start([...backupFlags, ...small]);
  await until(async () => (await statusOf(server))?.generationAt);
  minio.fault = () => "503";
  const writer = startCountingWriter(() => server.respPort);
  t.after(() => writer.stop());
  const empty = join(folder, "empty");
  const refused = assert.rejects(
    start([...backupFlags, "--restore-if-empty"], empty),
    /Cannot restore s3:\/\/backups\/shop into the empty .*HTTP 503, SlowDown/,
  );
  await until(async () => writer.count > 300 && (await statusOf(server))?.failure);
  const metrics = await (await fetch(server.url("/metrics"))).text();
  assert.ok(Number(/^cronosdb_backup_unsent_age_seconds (.*)/m.exec(metrics)?.[1]) > 1);
  const shown = await runCommand(["status", "--server", server.url("")]);
  assert.match(shown.stdout, /Continuous backups fail[^]*s3:\/\/backups\/shop, .* behind/);
  await writer.stop();
  await refused;
  assert.equal(existsSync(join(empty, "records")), false);

  minio.fault = () => undefined;
  await until(async () => (await statusOf(server))?.unsentMs === 0);
  const moment = Date.now();
  await until(() => Date.now() > moment);
  await (
    await connect(server)
  )("FLUSHALL");
  assert.doesNotMatch((await server.stop()).stderr, /continue with a full backup/);
  const at = new Date(moment).toISOString();
  const restored = await runCommand(["restore", url, empty, "--at", at, ...key], minio.environment);
  assert.equal(restored.code, 0, restored.stderr);
  assert.equal(await countedTransactions((await start([], empty)).respPort), writer.count);
}
