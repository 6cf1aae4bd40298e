/** Databases on disk with a continuous backup to a store in memory. The backup's clock is simulated. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { CancellationSource } from "../../src/base/cancellation.ts";
import { Archive } from "../../src/engine/backup/continuous/archive.ts";
import { ContinuousBackup } from "../../src/engine/backup/continuous/continuous-backup.ts";
import type { ContinuousBackupDependencies } from "../../src/engine/backup/continuous/continuous-backup.ts";
import { ObjectCodec } from "../../src/engine/backup/continuous/object-codec.ts";
import { restoreArchive } from "../../src/engine/backup/continuous/restore-archive.ts";
import { createBackup } from "../../src/engine/backup/create-backup.ts";
import { emptyDirectory } from "../../src/engine/backup/empty-directory.ts";
import { open } from "../../src/engine/open/open.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { MemoryObjectStore } from "./memory-object-store.ts";
import { until } from "./until.ts";

const disk = new RealDisk();
const random = new RealRandom();
const settings = { segmentBytes: 1024 * 1024 };

interface StartOptions extends Partial<ContinuousBackupDependencies> {
  readonly key?: string;
  /** Without it, the log is trimmed at each flush. */
  readonly holdsLog?: boolean;
}

export function backupWorld(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-continuous-"));
  const store = new MemoryObjectStore();
  const clock = new SimulatedClock(Date.now());
  const closers: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    for (const close of closers.toReversed()) await close();
    rmSync(folder, { recursive: true, force: true });
  });
  const archiveWith = (key?: string) => {
    const deps = { store, clock, codec: new ObjectCodec(key, random) };
    return new Archive(deps, { signal: new CancellationSource(), retryMs: -1 });
  };
  /** Lets the backups' time pass until the condition holds. */
  const run = <T>(probe: Parameters<typeof until<T>>[0]) =>
    until(async () => (await probe()) || (await clock.advance(1000), false));

  async function start(name: string, { key, holdsLog = true, ...overrides }: StartOptions = {}) {
    const dataDir = join(folder, name);
    const db = await open(dataDir, {
      settings,
      ...(holdsLog && { backedUp: { dataDir, shard: 0 } }),
    });
    const messages: string[] = [];
    const note = (message: string) => void messages.push(message);
    let checks = 0;
    const backup = new ContinuousBackup({
      dataDir,
      disk,
      random,
      store,
      clock,
      clusterName: undefined,
      intervalMs: 10_000,
      codec: new ObjectCodec(key, random),
      databaseId: must(db.admin.databaseId()),
      log: { info: note, warn: note, error: note },
      keep: () => 7,
      readAllRows: (shouldContinue) => db.admin.readAllRows(shouldContinue),
      create: async (since) => {
        if (since === undefined) await db.admin.flushForBackup();
        else checks++;
        return createBackup(dataDir, { disk, clock: new RealClock(), throwsErrors: true }, since);
      },
      ...overrides,
    });
    const kill = () => backup.stop().then(() => db.close());
    closers.push(kill);
    /** Resolves when the store has all earlier writes. */
    const synced = async (): Promise<void> => {
      const wanted = checks + 3;
      await run(() => checks >= wanted && backup.status.unsentMs === 0 && !backup.status.failure);
    };
    return { db, backup, messages, dataDir, kill, synced };
  }

  let restores = 0;
  async function restore(name: string, { key, at }: { key?: string; at?: number } = {}) {
    const deps = { disk, random, empty: emptyDirectory, now: Date.now() };
    return restoreArchive(archiveWith(key), { to: join(folder, name), at }, deps);
  }

  /** Returns the value of the key "k" in a restored copy. */
  async function restoredValue(options: Parameters<typeof restore>[1] = {}) {
    const name = `restored-${restores++}`;
    await restore(name, options);
    const db = await open(join(folder, name));
    return String(await db.keys.get("k").finally(() => db.close()));
  }

  /** Returns the number of each entry's generation. */
  async function generations(): Promise<number[]> {
    const archive = archiveWith();
    const { fault } = store;
    const found: number[] = [];
    store.fault = () => undefined;
    for await (const entry of archive.entries(await archive.numbers()))
      found.push(entry.generation);
    store.fault = fault;
    return found;
  }

  return { folder, store, clock, run, start, restore, restoredValue, generations };
}

/** Returns a moment after all earlier writes, and before all later ones. */
export async function momentBetweenWrites(): Promise<number> {
  const moment = Date.now();
  await until(() => Date.now() > moment);
  return moment;
}
