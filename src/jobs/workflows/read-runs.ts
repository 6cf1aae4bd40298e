/** Implements get() and list(), for runs in rows and in documents of 0.2.0 alike. */
import { must } from "../../base/assert.ts";
import { StepMeter } from "../../base/steps.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import { resolvePageLimit } from "../../engine/common/page.ts";
import type { Page } from "../../engine/events/page.ts";
import type {
  WorkflowRun,
  WorkflowRunQuery,
  WorkflowRunSummary,
  WorkflowStep,
} from "../../engine/library/workflows-api.ts";
import { runCursor } from "../../models/events/runs/list-runs.ts";
import type { ListRunsRequest, RunInfo } from "../../models/events/runs/list-runs.ts";
import type { RunDetails, RunSignalPage } from "../../models/events/runs/run-reader.ts";
import type { RunAddress } from "../../models/events/run-data/run-requests.ts";
import { isRunUnfinished } from "../../models/events/run-data/run-types.ts";
import type { StepRow, StoredSignal } from "../../models/events/run-data/run-types.ts";
import type { JobStore } from "../job-store.ts";
import { listDocuments, runOfDocument } from "./documents/read-documents.ts";
import { findDocument } from "./documents/run-document.ts";
import { tagsAsText, toUnixMs } from "./run-inputs.ts";
import { refOfRun } from "./run-names.ts";
import { decodeAsJson } from "./stored-values.ts";

const RUNS_PER_REQUEST = 1000;

/** A run. The steps and signals are included only if it is a document. */
export interface FoundRun extends RunDetails {
  readonly steps?: readonly StepRow[];
  readonly signals?: readonly StoredSignal[];
}

export async function findRun(store: JobStore, run: RunAddress): Promise<FoundRun | undefined> {
  const { events } = store.data();
  const found = await events.getRun(run);
  // Epoch 0 describes a plain event, for which 0.2.0 may have stored a document.
  if (found !== undefined && found.epoch > 0) return found;
  const document = await findDocument(store, run);
  if (document === undefined) return found;
  return document.claims === null ? events.getRun(run) : runOfDocument(document);
}

export async function getRun(store: JobStore, run: RunAddress): Promise<WorkflowRun | undefined> {
  const found = await findRun(store, run);
  if (found === undefined) return undefined;
  const steps = found.steps ?? (await readSteps(store, run, found.stepCount));
  const signals = found.signals ?? (found.signalCount === 0 ? [] : await readSignals(store, run));
  return {
    ...describeRun(run.topic, found),
    steps: await describeSteps(store, steps),
    signals: await describeSignals(store, signals),
  };
}

export function describeSteps(store: JobStore, steps: readonly StepRow[]): Promise<WorkflowStep[]> {
  return decodeInSlices(store, steps, { textOf: ({ result }) => result, decode: describeStep });
}

export function describeSignals(
  store: JobStore,
  signals: readonly StoredSignal[],
): Promise<WorkflowRun["signals"]> {
  return decodeInSlices(store, signals, {
    textOf: ({ data }) => data,
    decode: ({ name, data, at }) => ({ name, data: decodeAsJson(data), at }),
  });
}

/** Each value has at most 1 MiB, so pauses between the values are enough. */
async function decodeInSlices<T, R>(
  store: JobStore,
  rows: readonly T[],
  { textOf, decode }: { textOf: (row: T) => string | undefined; decode: (row: T) => R },
): Promise<R[]> {
  const meter = new StepMeter();
  const decoded: R[] = [];
  for (const row of rows) {
    if (meter.add(textOf(row)?.length ?? 0)) await store.nextSlice?.();
    decoded.push(decode(row));
  }
  return decoded;
}

async function readSteps(store: JobStore, run: RunAddress, count: number): Promise<StepRow[]> {
  const steps: StepRow[] = [];
  while (steps.length < count) {
    const page = await store.data().events.listRunSteps({ ...run, from: steps.length });
    // The run has restarted or expired meanwhile.
    if (page.length === 0) break;
    steps.push(...page);
  }
  return steps;
}

async function readSignals(store: JobStore, run: RunAddress): Promise<StoredSignal[]> {
  const signals: RunSignalPage["items"][number][] = [];
  let after: string | undefined;
  do {
    const page: RunSignalPage = await store.data().events.listRunSignals({ ...run, after });
    signals.push(...page.items);
    after = page.next;
  } while (after !== undefined);
  return signals.sort((a, b) => a.number - b.number);
}

export async function listRuns(
  store: JobStore,
  topic: string,
  query: WorkflowRunQuery,
): Promise<Page<WorkflowRunSummary>> {
  const { blocked: isBlocked, meta, since, until, ...rest } = query;
  const limit = resolvePageLimit(query.limit);
  const filters = {
    isBlocked,
    meta: tagsAsText(meta),
    since: toUnixMs(since),
    until: toUnixMs(until),
  };
  const request = { ...rest, ...filters, topic, limit };
  // Read the documents first, so that a run that is imported meanwhile is not missed.
  const documents = await listDocuments(store, { ...request, limit: limit + 1 });
  const found = [...documents, ...(await listRows(store, request))];
  const runs = [...new Map(found.map((run) => [run.id, run])).values()];
  if (documents.length > 0) runs.sort(query.order === "newest" ? compareNewestFirst : compareIds);
  const items = runs.slice(0, limit).map((run) => summaryOf(topic, run));
  return runs.length > limit
    ? { items, next: runCursor(must(items.at(-1)), query.order) }
    : { items };
}

/** Returns more than `limit` runs if there are more. */
async function listRows(
  store: JobStore,
  request: ListRunsRequest & { limit: number },
): Promise<RunInfo[]> {
  const runs: RunInfo[] = [];
  let { after } = request;
  do {
    const limit = Math.min(request.limit + 1 - runs.length, RUNS_PER_REQUEST);
    const page = await store.data().events.listRuns({ ...request, limit, after });
    runs.push(...page.items);
    after = page.next;
  } while (after !== undefined && runs.length <= request.limit);
  return runs;
}

type Ordered = Pick<RunInfo, "id" | "createdAt">;

function compareIds(a: Ordered, b: Ordered): number {
  return Buffer.compare(Buffer.from(a.id), Buffer.from(b.id));
}

export function compareNewestFirst(a: Ordered, b: Ordered): number {
  return b.createdAt - a.createdAt || compareIds(b, a);
}

function summaryOf(topic: string, run: RunInfo): WorkflowRunSummary {
  const { id, state, createdAt, finishedAt, error, meta, key, stop } = run;
  const optional = withoutUndefined({
    finishedAt,
    error,
    version: run.version || undefined,
    meta,
    priority: run.priority || undefined,
    key,
    blocked: run.isBlocked || undefined,
    undoing: isRunUnfinished(run) ? stop?.state : undefined,
    needsForce: stop?.needsForce || undefined,
  });
  return { ...refOfRun({ topic, id }), state, createdAt, ...optional };
}

/** Leaves the steps and signals empty. */
export function describeRun(topic: string, run: FoundRun): WorkflowRun {
  const { input = "null", result, parent, startAt, forkOf, streams } = run;
  const optional = withoutUndefined({
    result: result === undefined ? undefined : decodeAsJson(result),
    stack: run.stop?.stack,
    parent: parent && refOfRun(parent),
    startAt: startAt > run.createdAt ? startAt : undefined,
    restarts: run.generation || undefined,
    forkOf,
    streams: streams?.length ? streams : undefined,
  });
  return {
    ...summaryOf(topic, run),
    input: decodeAsJson(input),
    ...optional,
    steps: [],
    signals: [],
  };
}

function describeStep(step: StepRow): WorkflowStep {
  const { name, kind, state, startedAt, finishedAt, failures, attempts, until, undoes } = step;
  const { signals = [], child, result, failure } = step;
  const optional = withoutUndefined({
    finishedAt,
    attempts,
    until,
    signal: signals.length === 1 ? signals[0] : step.signal,
    signals: signals.length > 1 ? signals : undefined,
    child: child && kind === "child" ? refOfRun(child) : undefined,
    job: kind === "job" ? child : undefined,
    undoes,
    undone: step.isUndone || undefined,
    result: result === undefined ? undefined : decodeAsJson(result),
    error: failure?.error,
    stack: failure?.stack,
  });
  return { name, kind, state, startedAt, failures, ...optional };
}
