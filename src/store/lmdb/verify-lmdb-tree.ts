/**
 * Verifies and counts every row of a base tree on disk, for `cronosdb inspect`. It opens the file
 * read-only and continues after a bad row, so that the report covers all damage.
 */
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { ReadView } from "../base-tree.ts";
import type { DamagedRowDescriber } from "../storage-damage.ts";
import { openLmdbEnvironment, readMetadataNumber } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { LmdbRowIterator } from "./lmdb-rows.ts";
import { LmdbTree } from "./lmdb-tree.ts";
import type { DamagedRow } from "./repair-row.ts";
import { rowChecksumBytes } from "./row-codec.ts";
import { nextStorageSlice } from "../runs/slices.ts";

/** The number of rows to verify before yielding to the event loop. */
const rowsPerTick = 4096;
/**
 * The maximum number of faults that are described individually. Further faults are only counted.
 */
export const faultsReportedMax = 100;

export interface RowAndByteCount {
  rows: number;
  /** The total size of the keys and values. */
  bytes: number;
}

export interface LmdbVerificationReport extends Readonly<RowAndByteCount> {
  readonly file: string;
  readonly appliedIndex: LogIndex;
  /** The counts grouped by the first byte of the key, in key order. */
  readonly byFirstByte: ReadonlyMap<number, Readonly<RowAndByteCount>>;
  readonly faultCount: number;
  /** Descriptions of the first faultsReportedMax faults, each with its file and key. */
  readonly faults: readonly string[];
  /** The rows that cannot be read. */
  readonly damaged: readonly DamagedRow[];
  /**
   * The number of rows that are out of order or that a lookup misses. It is absent if there are
   * none.
   */
  readonly misplaced?: number;
}

/** Returns a readable name of a row for the report. */
export type RowNamer = (view: ReadView, row: Key) => string;

/** Reads the whole tree in `directory`. Rejects with NOT_FOUND if there is none. */
export async function verifyLmdbTree(
  directory: string,
  nameRow?: RowNamer,
): Promise<LmdbVerificationReport> {
  const nameDamage: DamagedRowDescriber = ({ key }) => key && nameRow?.(view, key);
  const environment = openLmdbEnvironment(directory, { readOnly: true, nameDamage });
  const view: ReadView = new LmdbTree(() => environment);
  try {
    const counts = await countRows(environment);
    const appliedIndex = logIndex(readMetadataNumber(environment, "applied") ?? 0);
    return { file: environment.file, appliedIndex, ...counts };
  } finally {
    await environment.root.close();
  }
}

async function countRows(
  environment: LmdbEnvironment,
): Promise<Omit<LmdbVerificationReport, "file" | "appliedIndex">> {
  const { codec } = environment;
  const byFirstByte = new Map<number, RowAndByteCount>();
  const total: RowAndByteCount = { rows: 0, bytes: 0 };
  const faults: string[] = [];
  const damaged: DamagedRow[] = [];
  let faultCount = 0;
  let misplaced = 0;
  let last: Key = "";
  const report = (fault: CronosError): void => {
    if (faultCount++ < faultsReportedMax) faults.push(fault.message);
  };
  const rows = new LmdbRowIterator(environment, { start: "", end: undefined }, {});
  try {
    for (let row = rows.nextStored(); row !== undefined; row = rows.nextStored()) {
      const { key, size } = row;
      if (codec.takeIfIntact(key, size) === undefined) {
        damaged.push({ key, stored: codec.takeStored(size) });
        report(codec.corruption(key));
      }
      // Count rows that are out of order or that a lookup misses. The lookup overwrites the shared
      // read buffer, so it must come after the value was checked above.
      if (key <= last || environment.rows.get(key) === undefined) misplaced++;
      last = key;
      const first = key.charCodeAt(0);
      const count = byFirstByte.get(first) ?? { rows: 0, bytes: 0 };
      byFirstByte.set(first, count);
      for (const sum of [count, total]) {
        sum.rows++;
        sum.bytes += key.length + size - rowChecksumBytes;
      }
      if (total.rows % rowsPerTick === 0) await nextStorageSlice();
    }
  } catch (error) {
    // Report the error and stop: a whole page is damaged, so the scan cannot reach the rows after
    // it.
    if (!(error instanceof CronosError)) throw error;
    report(error);
  }
  if (misplaced > 0) report(outOfOrderError(environment.file, misplaced));
  const order = misplaced > 0 ? { misplaced } : {};
  return { ...total, byFirstByte, faultCount, faults, damaged, ...order };
}

function outOfOrderError(file: string, misplaced: number): CronosError {
  const state = `${misplaced} of them are out of order, or cannot be found by their keys`;
  return new CronosError("CORRUPTION", `Cannot rely on the rows in ${file}: ${state}`, {
    details: { file, misplaced },
  });
}
