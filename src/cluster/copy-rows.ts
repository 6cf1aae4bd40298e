/**
 * Copies the rows of other nodes into the local base tree. This is needed when a node is new, or
 * needs records that were trimmed from the log.
 *
 *   pages, range by range ──> base tree ──> progress file ──> ... ──> replay of the log
 *
 * The pages are read at different times. Mutations set absolute values, so replaying the log from
 * the oldest page's position makes the rows consistent. They must not be read until record
 * `wholeFrom` has been applied.
 *
 * Progress is saved after each batch of rows, so an interrupted copy can resume.
 */
import { assert } from "../base/assert.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { BaseTree } from "../store/base-tree.ts";
import { Memtable } from "../store/memtable.ts";
import { iterateSnapshotMutations } from "../store/memtable/snapshot-mutation-iterator.ts";
import { encodePageRequest, applyRowPage } from "./row-pages.ts";
import type { StateFile } from "./state-file.ts";

/** The amount of row data that is written to the base tree in one batch. */
const WRITE_BYTES = 8 * 1024 * 1024;

const PAUSE_MS_MAX = 1_000;

/** How far a node has got in copying the rows of other nodes. */
export interface RowCopyProgress {
  /** The key at which to resume, or undefined once all ranges are copied. */
  readonly next: Key | undefined;
  /**
   * The index of the first log record to replay over the copied rows, or undefined before any rows
   * are copied.
   */
  readonly from: number | undefined;
  /** The index up to which the log must be replayed before the copied rows are consistent. */
  readonly wholeFrom: number;
}

/** Keeps the progress of a copy across restarts. */
export type RowCopyProgressFile = StateFile<RowCopyProgress>;

export interface RowCopyOptions {
  readonly base: BaseTree;
  readonly file: RowCopyProgressFile;
  /**
   * Requests a page of rows from a node that has the shard's data, possibly a different node each
   * time. Throws UNAVAILABLE if that fails.
   */
  readonly ask: (question: Buffer) => Promise<Buffer>;
  /** Returns the index of the newest log record that any node is known to have. */
  readonly newestIndex: () => number;
  /** The record that completes the rows of the tree's last flush. */
  readonly flushWholeFrom?: number;
}

export const initialRowCopyProgress: RowCopyProgress = { next: "", from: undefined, wholeFrom: 0 };

/** Copies all key ranges, resuming an interrupted copy. */
export async function copyRows(options: RowCopyOptions): Promise<RowCopyProgress> {
  const { base, file, newestIndex } = options;
  let copyProgress = await file.read();
  if (copyProgress === undefined) {
    // Create the progress file first, so that a partial copy is never mistaken for a complete tree.
    copyProgress = initialRowCopyProgress;
    await file.write(copyProgress);
  } else if (copyProgress.next === undefined) {
    // The node has begun to replay the log, and its last flush may have been interrupted.
    const wholeFrom = Math.max(copyProgress.wholeFrom, options.flushWholeFrom ?? 0);
    copyProgress = { ...copyProgress, wholeFrom };
    await file.write(copyProgress);
  }
  while (copyProgress.next !== undefined) {
    const rows = new Memtable();
    const { appliedIndex } = base;
    const { next, from } = await fetchPages(options, { start: copyProgress.next, rows });
    assert(base.appliedIndex === appliedIndex, "Nothing else may write rows during a copy");
    await base.write(iterateSnapshotMutations(rows.image()), appliedIndex);
    copyProgress = {
      next,
      from: Math.min(copyProgress.from ?? from, from),
      wholeFrom: Math.max(copyProgress.wholeFrom, newestIndex(), from - 1),
    };
    await file.write(copyProgress);
  }
  await base.write([], logIndex((copyProgress.from ?? 1) - 1));
  await base.forgetInterruptedWrite?.();
  return copyProgress;
}

type SendRequest = RowCopyOptions["ask"];

/**
 * Wraps `ask` to pause after each request for as long as the request took, up to PAUSE_MS_MAX. That
 * limits the load on the source node, which also serves clients, and on the NATS servers, which
 * carry the responses and also store the log.
 */
export function throttleRequests(clock: Clock, ask: SendRequest): SendRequest {
  return async (question) => {
    const requestedAt = clock.monotonic();
    const answer = await ask(question);
    await sleep(clock, Math.min(clock.monotonic() - requestedAt, PAUSE_MS_MAX));
    return answer;
  };
}

/** Fetches pages into `rows` until they fill one batch or the last key is reached. */
async function fetchPages(
  { ask }: RowCopyOptions,
  { start, rows }: { readonly start: Key; readonly rows: Memtable },
): Promise<{ readonly next: Key | undefined; readonly from: LogIndex }> {
  let next: Key | undefined = start;
  let from = Number.MAX_SAFE_INTEGER;
  for (let bytes = 0; next !== undefined && bytes < WRITE_BYTES;) {
    const page = applyRowPage(await ask(encodePageRequest(next)), rows);
    next = page.next;
    bytes += page.bytes;
    from = Math.min(from, page.from);
  }
  return { next, from: logIndex(from) };
}
