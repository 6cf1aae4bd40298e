/** The state of a compaction, as every protocol reports it, and the wait for its end. */
import { CronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";

/** Options of db.compact(). */
export interface CompactOptions {
  /** Called about twice a second. `rows` changes if the database is being written to. */
  readonly onProgress?: (progress: CompactionProgress) => void;
}

/** The progress of db.compact(). */
export interface CompactionProgress {
  readonly rowsCopied: number;
  readonly rows: number;
}

/** The size of the store's files before and after db.compact(), summed over all shards. */
export interface CompactionResult {
  readonly bytesBefore: number;
  readonly bytesAfter: number;
}

/** Describes the running compaction, or else the last one since the start. */
export interface CompactionStatus extends CompactionProgress, CompactionResult {
  readonly state: "none" | "running" | "done" | "failed";
  /** The free space inside the files. Half-empty pages and unflushed deletions add to it. */
  readonly bytesFreeable: number;
  readonly error?: string;
  readonly errorCode?: string;
}

export interface CompactionRequest {
  /** Starts a compaction, unless one is running. */
  readonly start?: boolean;
  /** Delays the answer until the compaction has ended, but for at most half a second. */
  readonly wait?: boolean;
}

export type CompactionControl = (request: CompactionRequest) => Promise<CompactionStatus>;

/** Starts a compaction, or joins the running one, and waits for its end. */
export async function runCompaction(
  control: CompactionControl,
  { onProgress }: CompactOptions = {},
): Promise<CompactionResult> {
  let status = await control({ start: true, wait: true });
  while (status.state === "running") {
    onProgress?.({ rowsCopied: status.rowsCopied, rows: status.rows });
    status = await control({ wait: true });
  }
  const { state, bytesBefore, bytesAfter, error, errorCode = "UNAVAILABLE" } = status;
  if (state === "done") return { bytesBefore, bytesAfter };
  const text = error ?? "Compaction was interrupted by a restart or a change of the leader";
  throw new CronosError(errorCode as ErrorCode, text);
}

/** A shard that has restarted since the compaction began makes the state "none". */
export function combineCompactionStatuses(all: readonly CompactionStatus[]): CompactionStatus {
  const sum = (field: keyof (CompactionProgress & CompactionResult) | "bytesFreeable"): number =>
    all.reduce((total, status) => total + status[field], 0);
  const states = ["running", "failed", "none", "done"] as const;
  const [first] = all.toSorted((a, b) => states.indexOf(a.state) - states.indexOf(b.state));
  return {
    state: "none",
    ...first,
    ...(first?.error !== undefined && { error: first.error + describeCompacted(all) }),
    rowsCopied: sum("rowsCopied"),
    rows: sum("rows"),
    bytesBefore: sum("bytesBefore"),
    bytesAfter: sum("bytesAfter"),
    bytesFreeable: sum("bytesFreeable"),
  };
}

/** A failure leaves only its own shard unchanged, so its message says what the others have freed. */
function describeCompacted(all: readonly CompactionStatus[]): string {
  const done = all.filter(({ state }) => state === "done");
  if (done.length === 0) return "";
  const bytes = done.reduce((total, shard) => total + shard.bytesBefore - shard.bytesAfter, 0);
  const freed = `${Math.round(Math.max(0, bytes) / 2 ** 20)} MB`;
  return `. Compacted ${done.length} of ${all.length} shards, which freed ${freed}`;
}
