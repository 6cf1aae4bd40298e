/** Implements `open(path, { backupUrl })`. */
import { resolve } from "node:path";
import { must } from "../../base/assert.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { detachFromTrace } from "../../ports/tracing.ts";
import { BACKUP_DEFAULTS, resolveBackupTarget } from "../backup/continuous/backup-target.ts";
import { restoreIfEmpty } from "../backup/continuous/restore-target.ts";
import { startContinuousBackup } from "../backup/continuous/start-backup.ts";
import { createBackup } from "../backup/create-backup.ts";
import { throttleChunks } from "../backup/throttle.ts";
import type { Engine } from "../engine.ts";
import { resolveMetricsAndWarn } from "./open.ts";
import type { OpenOptions, ShardOpenOptions } from "./open.ts";

export async function openBackedUp(
  path: string,
  options: OpenOptions & { readonly backupUrl: string },
  open: (options: ShardOpenOptions) => Promise<Engine>,
): Promise<Engine> {
  const { backupUrl: url, backupKey: key, backupKeep = BACKUP_DEFAULTS.keep, s3 } = options;
  if (path === ":memory:" || options.clock === "simulated") {
    const expected = "a database in a directory, with the real clock";
    throw invalidArgumentError("open() options.backupUrl", url, expected);
  }
  const target = resolveBackupTarget({ url, key, s3 });
  const { warn } = resolveMetricsAndWarn(options);
  const log = { info: options.info ?? (() => {}), warn, error: warn };
  // The application may change its working directory.
  const dataDir = resolve(path);
  if (options.restoreIfEmpty === true) await restoreIfEmpty(dataDir, target, log);
  const engine = await open({ ...options, backedUp: { dataDir, shard: META_SHARD } });
  const { clock } = engine.shardParts;
  const deps = { disk: new RealDisk(), clock, throwsErrors: true };
  const start = detachFromTrace(() => {
    return startContinuousBackup(target, {
      dataDir,
      clock,
      log,
      databaseId: must(engine.admin.databaseId()),
      clusterName: undefined,
      intervalMs: BACKUP_DEFAULTS.intervalMs,
      keep: () => backupKeep,
      readAllRows: (shouldContinue) => engine.admin.readAllRows(shouldContinue),
      create: async (since) => {
        if (since === undefined) await engine.admin.flushForBackup();
        return throttleChunks(await createBackup(dataDir, deps, since), clock);
      },
    });
  });
  engine.backup = await start();
  return engine;
}
