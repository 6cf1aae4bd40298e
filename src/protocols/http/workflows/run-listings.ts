/** Counts the runs of a workflow, and lists the runs of several workflows together. */
import { workflowTopic as workflowTopicShape } from "../../../engine/events/run-field-shapes.ts";
import { must } from "../../../base/assert.ts";
import { resolvePageLimit, throwInvalidPageToken } from "../../../engine/common/page.ts";
import type { Page } from "../../../engine/events/page.ts";
import type {
  WorkflowRunQuery,
  WorkflowRunSummary,
} from "../../../engine/library/workflows-api.ts";
import type { JobStore } from "../../../jobs/job-store.ts";
import { notImported } from "../../../jobs/workflows/documents/run-document.ts";
import { listRuns } from "../../../jobs/workflows/read-runs.ts";
import { runCursor } from "../../../models/events/runs/list-runs.ts";
import { workflowOfTopic } from "../../../models/events/runs/run-errors.ts";
import { runStates } from "../../../models/events/run-data/run-types.ts";
import type { RunState } from "../../../models/events/run-data/run-types.ts";

type Position = Pick<WorkflowRunSummary, "createdAt" | "workflow" | "id">;

export function isWorkflowTopic({ topic }: { readonly topic: string }): boolean {
  return workflowTopicShape.accepts(topic) && !topic.includes("\0");
}

export async function countRunsByState(store: JobStore, topic: string) {
  const { events, bucket } = store.data();
  const none = { running: 0, waiting: 0, failed: 0, completed: 0, cancelled: 0, blocked: 0 };
  const counts = { ...none, ...(await events.countRuns({ topic })) };
  const documents = bucket(topic).aggregate<{ _id: RunState; count: number }>([
    { $match: { ...notImported, state: { $in: [...runStates] } } },
    { $group: { _id: "$state", count: { $sum: 1 } } },
  ]);
  for (const { _id: state, count } of await documents.toArray()) counts[state] += count;
  return counts;
}

/** Lists runs newest first. Runs of the same millisecond are ordered by workflow. */
export async function listNewestRuns(
  store: JobStore,
  topics: readonly string[],
  { after, ...query }: WorkflowRunQuery,
): Promise<Page<WorkflowRunSummary>> {
  const limit = resolvePageLimit(query.limit);
  const position = after === undefined ? undefined : parsePosition(after);
  let items: WorkflowRunSummary[] = [];
  let hasMore = false;
  for (const topic of topics.toSorted()) {
    const start = position && cursorAfter(position, workflowOfTopic(topic));
    const page = await listRuns(store, topic, { ...query, order: "newest", after: start });
    hasMore ||= page.next !== undefined || items.length + page.items.length > limit;
    // The sort is stable, so it keeps the order of workflows and ids.
    items = [...items, ...page.items].sort((a, b) => b.createdAt - a.createdAt).slice(0, limit);
  }
  if (!hasMore) return { items };
  const { createdAt, workflow, id } = must(items.at(-1));
  return { items, next: Buffer.from(`${createdAt}\0${workflow}\0${id}`).toString("base64url") };
}

/** Returns the cursor of one workflow's listing. An empty id skips the whole millisecond. */
function cursorAfter(last: Position, workflow: string): string {
  if (workflow === last.workflow) return runCursor(last, "newest");
  const createdAt = workflow < last.workflow ? last.createdAt : last.createdAt + 1;
  return runCursor({ createdAt, id: "" }, "newest");
}

function parsePosition(token: string): Position {
  const [time = "", workflow = "", ...id] = Buffer.from(token, "base64url").toString().split("\0");
  if (!/^\d{1,14}$/.test(time) || id.length === 0) throwInvalidPageToken(token);
  return { createdAt: Number(time), workflow, id: id.join("\0") };
}
