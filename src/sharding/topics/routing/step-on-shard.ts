/** Runs one step of a bulk task. A task on a divided topic processes its shards in sequence. */
import type { BulkTaskStep } from "../../../engine/monitor/bulk-task-step.ts";
import type { BulkTaskRow } from "../../../engine/monitor/bulk-task.ts";
import { shardsOfTopic } from "./topic-location.ts";
import type { TopicLocation } from "./topic-location.ts";

type Step = Omit<BulkTaskStep, "change">;

const atStart = { events: undefined, runs: undefined, letters: undefined } as const;

export async function runTaskStepOnShard(
  task: BulkTaskRow,
  topic: TopicLocation | undefined,
  step: (shard: number, task: BulkTaskRow) => Promise<Step>,
): Promise<Step> {
  const homes = topic?.homes;
  // Restart the task if partitions have moved, because its cursor is then invalid. Events that it
  // has already changed no longer match its filter, so only a dry run must reset its counts.
  const counts = task.dryRun === true ? { scanned: 0, matched: 0, sample: [] } : {};
  const anew = { ...task, ...atStart, ...counts, parts: homes && { homes, done: 0 } };
  const own = String(task.parts?.homes) === String(homes) ? task : anew;
  const shards = shardsOfTopic(topic);
  // A step that may change nothing ends the tracking of moves, on all shards.
  if (task.limit === 0) {
    await Promise.all(shards.map((shard) => step(shard, own)));
    return { row: task, count: 0 };
  }
  const done = own.parts?.done ?? 0;
  const { row, count } = await step(shards[done] as number, own);
  const hasMore = done + 1 < shards.length && row.matched < (row.limit ?? Infinity);
  if (homes === undefined || row.state !== "done" || !hasMore) return { row, count };
  const next = { state: "running", endedAt: undefined, parts: { homes, done: done + 1 } } as const;
  return { row: { ...row, ...atStart, ...next }, count };
}
