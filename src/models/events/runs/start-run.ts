/** Creates runs: from a request, from a plain event, or from a document of 0.2.0. */
import { asBuffer } from "../../../base/as-buffer.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { RETRY_TAG } from "../messages/retry-policy.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import type { Topic } from "../topics/topic.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import type { RunEvents } from "./run-dependencies.ts";
import { addSignal } from "./run-inbox.ts";
import type {
  ImportRunRequest,
  RunInput,
  RunTarget,
  StartRunRequest,
} from "../run-data/run-requests.ts";
import { eventOfRun, scheduleRun } from "./run-scheduling.ts";
import { putStep } from "./run-steps.ts";
import { CALL_TAG_PREFIX, RUN_EVENT_TAG, RUN_KEY_TAG } from "../run-data/run-types.ts";
import type { RunRow, RunSettings } from "../run-data/run-types.ts";
import { takeKeySlot } from "./key-slots.ts";

/** Revisions start from the time, so that a worker of an expired run cannot write to a new one. */
const REVISIONS_PER_MS = 256;
const reservedTags = new Set([RUN_EVENT_TAG, RUN_KEY_TAG, RETRY_TAG]);

export function newRunRow(request: StartRunRequest, now: number): RunRow {
  const revision = now * REVISIONS_PER_MS;
  const startAt = Math.max(now, request.at ?? now + (request.in ?? 0));
  const tags = Object.entries(request.meta ?? {}).filter(([tag]) => !reservedTags.has(tag));
  return {
    state: startAt > now ? "waiting" : "running",
    createdAt: now,
    startAt,
    revision,
    historyId: revision,
    epoch: revision,
    generation: 0,
    version: 0,
    claims: 0,
    steps: 0,
    sequence: 0,
    signals: 0,
    meta: tags.length === 0 ? undefined : Object.fromEntries(tags),
    priority: request.priority,
  };
}

/** Stores a run without an event. */
export function createRun(op: RunOperation, request: StartRunRequest): OpenRun {
  const run = op.create(request.id, newRunRow(request, op.now));
  run.trace = request.trace;
  setInput(run, request);
  applySettings(run, request);
  return run;
}

export function setInput({ tx, keys, row }: OpenRun, { input, isParsed, key }: RunInput): void {
  tx.put(keys.part("input"), Buffer.from(input));
  row.isParsed = isParsed;
  row.key ??= key;
}

/** Fills in the settings that the run lacks, because its starter had no definition. */
export function applySettings({ row, op }: OpenRun, settings: RunSettings): void {
  row.version = Math.max(row.version, settings.version ?? 0);
  row.retentionMs ??= settings.retentionMs;
  row.runsPerKey ??= settings.runsPerKey;
  // A deployment that adds a timeout must not cancel the runs that have already begun.
  if (row.timeoutMs !== undefined || row.hasBegun === true) return;
  row.timeoutMs = settings.timeoutMs;
  // A document of 0.2.0 does not record when its run was last retried.
  const resumedAt = row.documentSignals === undefined ? (row.resumedAt ?? 0) : op.now;
  setDeadline(row, Math.max(row.startAt, resumedAt));
}

export function setDeadline(row: RunRow, from: number): void {
  const { timeoutMs } = row;
  if (timeoutMs !== undefined) row.deadline = Math.min(from + timeoutMs, INDEFINITE_DUE_TIME);
}

/** Makes a run that has not begun start when its event is due. */
export function moveStart(op: RunOperation, id: string): void {
  const run = op.find(id);
  if (run === undefined || !canMoveStart(run.row)) return;
  const event = op.deps.events.find(op.tx, op.topic, id);
  if (event !== undefined && event.end === undefined) setStart(run, event.read().at);
}

export function canMoveStart({ hasBegun, stop }: RunRow): boolean {
  return hasBegun !== true && stop === undefined;
}

export function setStart({ row, op }: OpenRun, at: number): void {
  row.startAt = Math.max(op.now, at);
  row.state = row.startAt > op.now ? "waiting" : "running";
  setDeadline(row, row.startAt);
}

/** Returns when a new run's event is due. Runs that are due take their key's slots in order. */
export function firstDueTime(run: OpenRun): number {
  const { startAt, copying } = run.row;
  return copying === undefined && (startAt > run.op.now || takeKeySlot(run)) ? startAt : Infinity;
}

export function publishFirstEvent(run: OpenRun): void {
  const { tx, topic, deps, now } = run.op;
  const at = firstDueTime(run);
  if (at > now) run.row.state = "waiting";
  deps.events.publish(tx, topic, { ...eventOfRun(run, at), isNewWork: true });
}

/** Whether a run has this id, or an event that will start or continue one. */
export function isRunIdTaken(op: RunOperation, id: string): boolean {
  if (op.find(id) !== undefined) return true;
  const event = op.deps.events.find(op.tx, op.topic, id);
  return event !== undefined && event.end === undefined;
}

export function startRun(op: RunOperation, request: StartRunRequest): boolean {
  if (isRunIdTaken(op, request.id)) return false;
  // Check the given time, which the run's event would replace with the present if it has passed.
  const { topic, id, at } = request;
  if (at !== undefined) op.deps.events.check({ topic, id, at, payload: "null" });
  publishFirstEvent(createRun(op, request));
  return true;
}

/** Returns the version of the run that the event starts, or undefined if it starts none. */
export function versionOfStartEvent({ meta }: Pick<DecodedEvent, "meta">): number | undefined {
  const tag = meta[RUN_EVENT_TAG];
  if (tag === undefined) return 0;
  const digits = tag.startsWith(CALL_TAG_PREFIX) ? tag.slice(CALL_TAG_PREFIX.length) : "";
  return /^\d{1,10}$/.test(digits) ? Number(digits) : undefined;
}

/** Stores the run of a batch's event that a worker of 0.2.0 has acknowledged without executing it. */
export function createSkippedRun(op: RunOperation, id: string): OpenRun | undefined {
  const event = op.deps.events.find(op.tx, op.topic, id)?.read();
  if (event?.meta[RUN_EVENT_TAG]?.startsWith(CALL_TAG_PREFIX) !== true) return undefined;
  return createRunOfEvent(op, event);
}

/** Stores the run that was so far only an event. It keeps that event's times of creation and start. */
export function createRunOfEvent(
  op: RunOperation,
  event: DecodedEvent,
  request = requestOfEvent(event),
): OpenRun {
  const run = createRun(op, request);
  run.row.createdAt = event.createdAt;
  // A run that a schedule publishes late is due when it is published.
  run.row.startAt = Math.min(run.row.startAt, Math.max(event.at, event.createdAt));
  setDeadline(run.row, run.row.startAt);
  return run;
}

export function requestOfEvent(event: DecodedEvent): StartRunRequest {
  const { topic, id, at, meta, priority, payload } = event;
  return {
    topic,
    id,
    at,
    meta,
    priority,
    version: versionOfStartEvent(event),
    input: asBuffer(payload).toString(),
  };
}

/** Returns the unfinished event that will start the run: one of a schedule, batch or publish. */
export function findStartEvent(
  view: ReadView,
  events: RunEvents,
  { topic, id }: { topic: Topic; id: string },
): DecodedEvent | undefined {
  const found = events.find(view, topic, id);
  const event = found?.end === undefined ? found?.read() : undefined;
  return event && versionOfStartEvent(event) !== undefined ? event : undefined;
}

/** Returns the run. If so far it is only a plain event, it is stored first. */
export function findOrCreateRun(op: RunOperation, { id }: RunTarget): OpenRun | undefined {
  const known = op.find(id);
  if (known !== undefined) return known;
  const event = findStartEvent(op.tx, op.deps.events, { topic: op.topic, id });
  if (event === undefined) return undefined;
  const run = createRunOfEvent(op, event);
  scheduleRun(run, run.row.startAt);
  return run;
}

export function importRun(op: RunOperation, request: ImportRunRequest): boolean {
  const { isFork = false, createdAt, parent, steps, signals } = request;
  if (isFork ? isRunIdTaken(op, request.id) : op.find(request.id) !== undefined) return false;
  const run = createRun(op, request);
  const { row } = run;
  for (const step of steps) putStep(run, { ...step, index: row.steps, signalNumber: undefined });
  for (const { isRead, ...signal } of signals) addSignal(run, signal, isRead);
  if (steps.length > 0) row.firstVersion = 0;
  if (isFork) {
    publishFirstEvent(run);
    return true;
  }
  row.createdAt = row.startAt = createdAt;
  row.parent = parent;
  row.mustReach = request.mustReach;
  row.hasBegun = steps.length > 0;
  row.documentSignals = signals.length;
  return true;
}
