/**
 * Stores a bulk job's progress on the topic's shard; the job's own row is on the meta shard.
 * Progress is written in the transaction that changes the events, so a lost response loses no
 * counts.
 */
import { keyU32 } from "../../base/key.ts";
import {
  jobProgressPrefix,
  jsonValue,
  prefixEnd,
  readJson,
} from "../../models/events/topics/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { JobRow } from "./job.ts";

/** The maximum number of progress rows per topic. A row is only needed if a response was lost. */
const ROWS_MAX = 128;

type Progress = Pick<JobRow, "scanned" | "matched" | "sample" | "createdAt">;

export function storeProgress(tx: Transaction, job: JobRow): void {
  const { topicId = 0, id, scanned, matched, sample, createdAt } = job;
  const prefix = jobProgressPrefix + keyU32(topicId);
  const value = jsonValue({ scanned, matched, sample, createdAt } satisfies Progress);
  if (tx.get(prefix + keyU32(id)) === undefined) {
    const rows = [...tx.range(prefix, prefixEnd(prefix))];
    for (const [key] of rows.slice(0, -ROWS_MAX)) tx.delete(key);
  }
  tx.put(prefix + keyU32(id), value);
  tx.useReserve(value.length + 32);
}

/**
 * Returns the job with the locally stored counts, if they are newer. The cursor need not advance,
 * because changed events no longer match.
 */
export function withProgress(view: ReadView, job: JobRow): JobRow {
  const row = view.get(jobProgressPrefix + keyU32(job.topicId ?? 0) + keyU32(job.id));
  const stored = row && readJson<Progress>(row);
  const isAhead = stored?.createdAt === job.createdAt && stored.matched > job.matched;
  return isAhead ? { ...job, ...stored } : job;
}
