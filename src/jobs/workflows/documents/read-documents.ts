/** Presents the documents of 0.2.0 in the form of runs in rows. */
import { withoutUndefined } from "../../../base/without-undefined.ts";
import { parseNewestCursor } from "../../../models/events/runs/list-runs.ts";
import type { ListRunsRequest, RunInfo } from "../../../models/events/runs/list-runs.ts";
import type { RunDetails } from "../../../models/events/runs/run-reader.ts";
import type { StepRow } from "../../../models/events/run-data/run-types.ts";
import type { JobStore } from "../../job-store.ts";
import { runAddress } from "../run-names.ts";
import { documentNeedsForce, notImported, undefinedIfDenied } from "./run-document.ts";
import type { RunDocument } from "./run-document.ts";

export function stepsOfDocument({ steps, signals }: RunDocument): StepRow[] {
  return steps.map((step, index) => {
    const { name, kind, state, startedAt, finishedAt, sequence, failures, until } = step;
    const { signal, received, child, error, stack } = step;
    const optional = withoutUndefined({
      finishedAt,
      sequence,
      until,
      signals: signal === undefined ? undefined : [signal],
      signal: received === undefined ? undefined : signal,
      result: received === undefined ? step.result : signals[received]?.data,
      failure: error === undefined ? undefined : { error, stack },
      // A child step is "running" until its child is started.
      child:
        child && state !== "running"
          ? { ...runAddress(child.workflow, child.id), isDocument: true }
          : undefined,
    });
    return { index, name, kind, state, startedAt, failures, ...optional };
  });
}

export function runOfDocument(document: RunDocument) {
  const { state, input, result, revision, createdAt, parent, stack, steps, signals } = document;
  const details: RunDetails = {
    ...infoOfDocument(document),
    stop:
      state === "failed" ? { state, stack, needsForce: documentNeedsForce(document) } : undefined,
    input,
    result,
    revision,
    epoch: 0,
    generation: 0,
    startAt: createdAt,
    parent: parent && runAddress(parent.workflow, parent.id),
    stepCount: steps.length,
    signalCount: signals.length,
  };
  return { ...details, steps: stepsOfDocument(document), signals };
}

export async function listDocuments(
  store: JobStore,
  query: ListRunsRequest & { limit: number },
): Promise<RunInfo[]> {
  const { topic, state, since = 0, until = Infinity, limit, order } = query;
  // 0.2.0 had no tags and no versions.
  if (Object.keys(query.meta ?? {}).length > 0 || query.version || query.isBlocked) return [];
  const createdAt = { $gte: since, $lt: until };
  const filter = { ...notImported, ...(state && { state }), createdAt, ...filterAfter(query) };
  const sort = order === "newest" ? ({ createdAt: -1, _id: -1 } as const) : ({ _id: 1 } as const);
  const projection = { state: 1, createdAt: 1, finishedAt: 1, error: 1 } as const;
  try {
    const found = store.data().bucket<RunDocument>(topic).find(filter, { projection, sort, limit });
    return (await found.toArray()).map(infoOfDocument);
  } catch (error) {
    return undefinedIfDenied(error) ?? [];
  }
}

function filterAfter({ order, after }: ListRunsRequest) {
  if (after === undefined) return {};
  if (order !== "newest") return { _id: { $gt: after } };
  const { createdAt, id } = parseNewestCursor(after);
  return { $or: [{ createdAt: { $lt: createdAt } }, { createdAt, _id: { $lt: id } }] };
}

function infoOfDocument(
  document: Pick<RunDocument, "_id" | "state" | "createdAt" | "finishedAt" | "error">,
): RunInfo {
  const { _id: id, state, createdAt, finishedAt, error } = document;
  return { id, state, createdAt, finishedAt, error, version: 0 };
}
