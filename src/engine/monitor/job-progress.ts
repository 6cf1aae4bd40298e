/**
 * A job's row is on the meta shard. A step on another shard stores the job's progress with the
 * topic, in the operation that changes the events, so a lost answer loses no counts.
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

/** For each topic. Only the progress of a job whose last answer was lost is ever needed. */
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

/** The job with the counts of all its steps. What those have changed does not match again. */
export function withProgress(view: ReadView, job: JobRow): JobRow {
  const row = view.get(jobProgressPrefix + keyU32(job.topicId ?? 0) + keyU32(job.id));
  const stored = row && readJson<Progress>(row);
  const isAhead = stored?.createdAt === job.createdAt && stored.matched > job.matched;
  return isAhead ? { ...job, ...stored } : job;
}
