/** Compacts a running server over HTTP, or the files of a stopped one, and shows the progress. */
import { CronosError, isCronosError } from "../base/errors.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import { runCompaction } from "../engine/common/compaction.ts";
import type {
  CompactionProgress,
  CompactionResult,
  CompactionStatus,
} from "../engine/common/compaction.ts";
import { refuseUnfinishedCopy } from "../engine/backup/unfinished-copy.ts";
import { refuseUnfinishedRepair } from "../engine/layout/unfinished-repair.ts";
import { listNonMetaShards, shardDirectory } from "../engine/layout/directories.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { openLmdbTree } from "../store/lmdb/lmdb-tree.ts";
import { isServerAddress } from "./backup/backup-kind.ts";
import { formatMegabytes } from "./backup/progress.ts";
import { extractErrorMessage } from "./http-client-response.ts";
import { HttpClient } from "./http-client.ts";
import { parseServerUrl, resolveLogin } from "./http-target.ts";
import { createRepairDependencies } from "./repair/repair-dependencies.ts";
import { withOfflineShard } from "./repair/stopped-shard.ts";

/** Returns the sizes before and after, as text. */
export async function compactDatabase(database: string): Promise<string> {
  const compact = (await isServerAddress(database)) ? compactServer : compactDirectory;
  const { bytesBefore, bytesAfter } = await compact(database).finally(() => showLine(""));
  return `from ${formatMegabytes(bytesBefore)} to ${formatMegabytes(bytesAfter)}`;
}

function compactServer(url: string): Promise<CompactionResult> {
  const client = new HttpClient(url, { login: resolveLogin(parseServerUrl(url)) });
  const path = "/api/v1/compaction";
  return runCompaction(
    async ({ start }) => {
      const answer = await client.send(
        start === true ? { path, method: "POST" } : { path, query: { wait: true } },
      );
      const text = await answer.text();
      if (answer.status === 200) return JSON.parse(text) as CompactionStatus;
      const message = `${client.displayAddress} answers ${answer.status}: ${extractErrorMessage(text)}`;
      throw new CronosError("UNAVAILABLE", message);
    },
    { onProgress: showProgress },
  );
}

async function compactDirectory(dataDir: string): Promise<CompactionResult> {
  const disk = new RealDisk();
  await refuseUnfinishedCopy(disk, dataDir);
  await refuseUnfinishedRepair(disk, dataDir);
  if (!(await disk.exists(`${dataDir}/store/base.mdb`)))
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  const total = { bytesBefore: 0, bytesAfter: 0 };
  for (const shard of [META_SHARD, ...(await listNonMetaShards(disk, dataDir))]) {
    const directory = shardDirectory(dataDir, shard);
    if (!(await disk.exists(`${directory}/store/base.mdb`))) continue;
    const unlock = await disk.lockDirectory(directory).catch(throwWithAdvice);
    const { bytesBefore, bytesAfter } = await flushLog(directory)
      .then(() => compactTree(`${directory}/store`))
      .finally(unlock);
    total.bytesBefore += bytesBefore;
    total.bytesAfter += bytesAfter;
  }
  return total;
}

/** The newest deletions may be only in the log. A cluster node has no log, and flushes when it stops. */
async function flushLog(directory: string): Promise<void> {
  const deps = createRepairDependencies();
  if (await deps.disk.exists(`${directory}/node`)) return;
  await withOfflineShard(directory, deps, async (shard, log) => {
    // The server may keep old records for incremental backups.
    shard.holdLog(() => log.first);
    await shard.flush();
  });
}

async function compactTree(directory: string): Promise<CompactionResult> {
  const tree = openLmdbTree(directory);
  try {
    const { bytesOnDisk: bytesBefore, rows } = tree.stats();
    await tree.compact(async (rowsCopied) => showProgress({ rowsCopied, rows }));
    return { bytesBefore, bytesAfter: tree.stats().bytesOnDisk };
  } finally {
    await tree.close();
  }
}

function throwWithAdvice(error: unknown): never {
  if (!isCronosError(error, "LOCKED")) throw error;
  const advice = "give the server's HTTP URL instead, or call db.compact() in the program";
  throw new CronosError("LOCKED", `The directory is in use: ${advice}`, { cause: error });
}

function showProgress({ rowsCopied, rows }: CompactionProgress): void {
  showLine(`${Math.floor((100 * rowsCopied) / Math.max(1, rows, rowsCopied))} % of ${rows} rows`);
}

function showLine(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${text}`);
}
