/**
 * Checks a stopped database for `cronosdb inspect`: its log, its store, whether the two match, and
 * whether its rows are consistent.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import { refuseUnfinishedCopy } from "../../engine/backup/unfinished-copy.ts";
import { refuseUnfinishedRepair } from "../../engine/layout/unfinished-repair.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Disk } from "../../ports/disk.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import type { LmdbVerificationReport } from "../../store/lmdb/verify-lmdb-tree.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { verifyRunTree } from "../../store/runs/verify-run-tree.ts";
import type { RunTreeVerificationReport } from "../../store/runs/verify-run-tree.ts";
import { findKeyspaceFaults } from "./inspect-keys.ts";
import { inspectLog } from "./inspect-log.ts";
import type { LogReport } from "./inspect-log.ts";

export interface InspectionReport {
  readonly dataDir: string;
  readonly log: LogReport;
  /** True if the directory belongs to a cluster node, whose log is stored in NATS. */
  readonly isNode: boolean;
  /** The report on the store. It is absent if nothing was ever flushed. */
  readonly store?: LmdbVerificationReport;
  /** Faults in the log, in the store and between them; empty if there is no damage. */
  readonly faults: readonly string[];
  /** How many of the faults `cronosdb repair` can repair. */
  readonly repairable: number;
}

/** The storage dependencies, which tests replace. */
export interface InspectDependencies {
  readonly disk: Disk;
  readonly verifyStore: (directory: string) => Promise<LmdbVerificationReport>;
  /** Opens the store's rows for reading only. */
  readonly openRows: (directory: string) => BaseTree;
}

/**
 * Reads and checks everything in `dataDir`. Rejects with LOCKED while a server has it open, with
 * NOT_FOUND when there is no database.
 */
export async function inspectDataDirectory(
  dataDir: string,
  deps: InspectDependencies,
): Promise<InspectionReport> {
  const { disk } = deps;
  await refuseUnfinishedCopy(disk, dataDir);
  await refuseUnfinishedRepair(disk, dataDir);
  const found = await findLogDirectory(disk, dataDir);
  const directory = found ?? `${dataDir}/records`;
  if (found === undefined && !(await disk.exists(`${dataDir}/store`))) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  const isNode = found === undefined && (await disk.exists(`${dataDir}/node`));
  const unlock = await lockIfWritable(disk, dataDir);
  try {
    const log = await inspectLog(disk, directory);
    const store = await inspectStore(`${dataDir}/store`, deps);
    const faults = [
      ...log.faults,
      ...(store?.faults ?? []),
      ...unreportedFaults(store),
      ...(isNode ? [] : gapFaults(log, store)),
    ];
    // Skip the consistency check on damaged data, where it would only report follow-up errors.
    const contradictions =
      faults.length > 0 ? [] : await inspectRows({ dataDir, directory, store }, deps);
    return {
      dataDir,
      log,
      isNode,
      faults: [...faults, ...contradictions],
      repairable: contradictions.length,
      ...(store === undefined ? {} : { store }),
    };
  } finally {
    await unlock();
  }
}

/**
 * Locks the directory so that no server changes it during the check. A read-only directory is
 * inspected without the lock.
 */
async function lockIfWritable(disk: Disk, dataDir: string): Promise<() => Promise<void>> {
  try {
    return await disk.lockDirectory(dataDir);
  } catch (error) {
    const code = systemErrorCode(error);
    if (code !== "EROFS" && code !== "EACCES" && code !== "EPERM") throw error;
    return async () => {};
  }
}

async function inspectStore(
  directory: string,
  { disk, verifyStore }: InspectDependencies,
): Promise<LmdbVerificationReport | undefined> {
  if (!(await disk.exists(directory))) return undefined;
  try {
    const rows = await verifyStore(directory);
    return withRuns(rows, await verifyRunTree(disk, `${directory}/runs`, rows.appliedIndex));
  } catch (error) {
    if (isCronosError(error, "NOT_FOUND")) return undefined;
    const { message } = toCronosError(error);
    const nothing = { rows: 0, bytes: 0, byFirstByte: new Map(), faultCount: 1, damaged: [] };
    return { file: directory, appliedIndex: logIndex(0), ...nothing, faults: [message] };
  }
}

async function inspectRows(
  target: { dataDir: string; directory: string; store: LmdbVerificationReport | undefined },
  { disk, openRows }: InspectDependencies,
): Promise<string[]> {
  const { dataDir, directory, store } = target;
  const base = store === undefined ? openMemoryTree() : openRows(`${dataDir}/store`);
  try {
    return await findKeyspaceFaults(disk, { directory, base });
  } finally {
    await base.close();
  }
}

/** Merges the reports on LMDB and on the run files, which together form the store. */
function withRuns(
  main: LmdbVerificationReport,
  runs: RunTreeVerificationReport,
): LmdbVerificationReport {
  const byFirstByte = new Map(main.byFirstByte);
  for (const [first, { rows, bytes }] of runs.byFirstByte) {
    const own = byFirstByte.get(first) ?? { rows: 0, bytes: 0 };
    byFirstByte.set(first, { rows: own.rows + rows, bytes: own.bytes + bytes });
  }
  return {
    ...main,
    rows: main.rows + runs.rows,
    bytes: main.bytes + runs.bytes,
    byFirstByte: new Map([...byFirstByte].sort(([a], [b]) => a - b)),
    faultCount: main.faultCount + runs.faults.length,
    faults: [...main.faults, ...runs.faults],
  };
}

function unreportedFaults(store: LmdbVerificationReport | undefined): string[] {
  const more = store === undefined ? 0 : store.faultCount - store.faults.length;
  return more === 0 ? [] : [`${more} more faults in ${store?.file ?? "the store"}`];
}

/** Returns a fault if the store and the log together do not cover every record. */
function gapFaults(log: LogReport, store: LmdbVerificationReport | undefined): string[] {
  const first = log.segments[0]?.firstIndex;
  const applied = store?.appliedIndex ?? 0;
  if (first === undefined) return [`The log is missing: the store has records up to ${applied}`];
  if (log.lastIndex < applied && log.faults.length === 0) {
    return [`Log ends at record ${log.lastIndex}, but the store has records up to ${applied}`];
  }
  // Report no gap if the store cannot be opened, because its last applied record is then unknown.
  const isUnknown = applied === 0 && (store?.faultCount ?? 0) > 0;
  if (first <= applied + 1 || isUnknown) return [];
  return [`Records ${applied + 1} to ${first - 1} are missing in the store and in the log`];
}
