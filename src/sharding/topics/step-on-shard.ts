/** Runs one step of a bulk job. A job on a divided topic processes its shards one after another. */
import type { JobStep } from "../../engine/monitor/job-step.ts";
import type { JobRow } from "../../engine/monitor/job.ts";
import { shardsOf } from "./topic-place.ts";
import type { TopicPlace } from "./topic-place.ts";

type Step = Omit<JobStep, "change">;

const atStart = { events: undefined, letters: undefined } as const;

export async function stepOnShard(
  job: JobRow,
  topic: TopicPlace | undefined,
  step: (shard: number, job: JobRow) => Promise<Step>,
): Promise<Step> {
  const homes = topic?.homes;
  // The job starts over if partitions have moved, because its cursor is then invalid. Events that
  // it has already changed no longer match.
  const counts = job.dryRun === true ? { scanned: 0, matched: 0, sample: [] } : {};
  const anew = { ...job, ...atStart, ...counts, parts: homes && { homes, done: 0 } };
  const own = String(job.parts?.homes) === String(homes) ? job : anew;
  const shards = shardsOf(topic);
  const done = own.parts?.done ?? 0;
  const { row, count } = await step(shards[done] as number, own);
  const hasMore = done + 1 < shards.length && row.matched < (row.limit ?? Infinity);
  if (homes === undefined || row.state !== "done" || !hasMore) return { row, count };
  const next = { state: "running", endedAt: undefined, parts: { homes, done: done + 1 } } as const;
  return { row: { ...row, ...atStart, ...next }, count };
}
