/** Plans one step of a bulk task: finds the next events or keys and returns the change to apply. */
import { CronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { AwaitedEventFinder } from "../../models/events/changes/awaited-event-finder.ts";
import { CHANGED_RUNS } from "../../models/events/changes/change-step.ts";
import type { EventLocation } from "../../models/events/dedup/find-event.ts";
import type { LocatedDeadLetter } from "../../models/events/groups/dead-index.ts";
import { redriveOrPurgeDeadLetter } from "../../models/events/groups/dead-letters.ts";
import { DebouncedRedrives } from "../../models/events/changes/debounced-redrives.ts";
import { readOrigin, readScheduleTime } from "../../models/events/messages/schedule-time.ts";
import { eventIdOf } from "../../models/events/messages/stored-event.ts";
import { isWaitingJoin } from "../../models/events/messages/waiting-join.ts";
import { scanDeadLetterSlice } from "../../models/events/monitor/dead-scan.ts";
import type { DeadLetterMatch } from "../../models/events/monitor/dead-scan.ts";
import { scanEventSlice, scanLocations } from "../../models/events/monitor/event-scan.ts";
import type { EventScanMatch } from "../../models/events/monitor/event-scan.ts";
import { scanRunSlice } from "../../models/events/monitor/run-scan.ts";
import { RequeuedLetterFinder } from "../../models/events/groups/requeued-dead-letters.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { topicMovedError } from "../../models/events/topics/topic.ts";
import { deleteKey } from "../../models/keys/generic.ts";
import { scanKeyBatchByPrefix } from "../../models/keys/list-keys-by-prefix.ts";
import type { ListedKey, KeyScanDecision } from "../../models/keys/list-keys-by-prefix.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { toBinaryString } from "../auth/binary.ts";
import type { MonitorDependencies } from "./budget.ts";
import {
  buildDeadLetterScan,
  buildEventScan,
  matchingGroups,
  requireDeadLettersIndexed,
} from "./filter.ts";
import { withStoredProgress } from "./bulk-task-progress.ts";
import {
  cancelsEvents,
  isDeadLetterTask,
  isTaskFinished,
  unfinishedEventStates,
} from "./bulk-task.ts";
import type { BulkTaskRow } from "./bulk-task.ts";
import type { CrossShardKeysApi } from "../keys/cross-shard-keys-api.ts";

/**
 * The maximum number of events that one step changes, and roughly the bytes that it may rewrite.
 */
const STEP_EVENTS = 500;
const STEP_BYTES = 256 * 1024;
/** The step frequency of a rate-limited task. */
const STEPS_PER_SECOND = 10;
const SAMPLE_IDS = 10;
const SAMPLE_KEY_BYTES = 500;

const atStart = { events: undefined, runs: undefined } as const;

export interface BulkTaskStepDependencies extends MonitorDependencies {
  /** Returns a namespace's key context, or undefined if the namespace was removed. */
  readonly keysOf: (namespaceId: number) => KeyOperationContext | undefined;
  readonly namespaceName: (namespaceId: number) => string | undefined;
}

export interface BulkTaskStep {
  /** The task after the step. */
  readonly row: BulkTaskRow;
  readonly count: number;
  /** Applies the step. It must run in the same event-loop tick in which the step was planned. */
  change(tx: Transaction): void;
}

/**
 * Plans the task's next step. Throws NOT_FOUND if its namespace, topic or group was deleted. For a
 * finished task, it only ends the tracking of moves.
 */
export function planNextTaskStep(deps: BulkTaskStepDependencies, known: BulkTaskRow): BulkTaskStep {
  if (isTaskFinished(known)) {
    deps.model.changes.taskMoves.end(known.id);
    return { row: known, count: 0, change: () => {} };
  }
  const task = withStoredProgress(deps.shard.tip, known);
  const topic = task.topicId === undefined ? undefined : deps.model.catalog.byId(task.topicId);
  const batch = new StepBatch(task, topic?.jobs.hasRunRows === true ? CHANGED_RUNS : STEP_EVENTS);
  return stepTo(deps, { task, batch }, stepOf(deps, { task, batch }));
}

/** Runs one step of a key deletion across shards. The keys are already deleted when it resolves. */
export async function runCrossShardDeleteStep(
  deps: BulkTaskStepDependencies,
  task: BulkTaskRow,
  all: CrossShardKeysApi,
): Promise<BulkTaskStep> {
  const namespace = deps.namespaceName(task.namespaceId);
  if (namespace === undefined) throw namespaceRemoved();
  const batch = new StepBatch(task);
  const found: Key[] = [];
  const scope = { namespace, prefix: toBinaryString(task.filter.prefix ?? "") };
  const take = createKeyCollector(batch, found);
  const { scanned, next } = await all.slice(scope, { from: task.keys ?? "", take });
  if (task.dryRun !== true && found.length > 0) await all.delete(namespace, found);
  const stepped = { scanned, isOver: next === undefined, cursor: { keys: next }, change: () => {} };
  return stepTo(deps, { task, batch }, stepped);
}

function stepTo(
  deps: BulkTaskStepDependencies,
  { task, batch }: StepInput,
  stepped: StepResult,
): BulkTaskStep {
  const { scanned, isOver, cursor, change } = stepped;
  const matched = task.matched + batch.count;
  const isDone = isOver || matched >= (task.limit ?? Infinity);
  const row: BulkTaskRow = {
    ...task,
    ...cursor,
    ...(isDone && { state: "done", endedAt: deps.clock.now() }),
    scanned: task.scanned + scanned,
    matched,
    sample: batch.sample,
  };
  return { row, count: batch.count, change };
}

/** Counts the items of a step and refuses more once the step is full. */
class StepBatch {
  count = 0;
  readonly sample: string[];
  readonly #countMax: number;
  readonly #bytesMax: number;
  /** The stored blocks that contain the selected events and will be rewritten. */
  readonly #holders = new Set<object>();
  #bytes = 0;

  constructor(
    { dryRun, perSecond = Infinity, limit = Infinity, matched, sample }: BulkTaskRow,
    itemsMax = STEP_EVENTS,
  ) {
    const paced = Math.min(itemsMax, Math.ceil(perSecond / STEPS_PER_SECOND));
    this.#countMax = Math.min(limit - matched, dryRun === true ? Infinity : paced);
    this.#bytesMax = dryRun === true ? Infinity : STEP_BYTES;
    this.sample = [...sample];
  }

  add(event: Uint8Array, holder: Uint8Array): boolean {
    const isNew = !this.#holders.has(holder);
    if (this.count >= this.#countMax || (isNew && this.#bytes >= this.#bytesMax)) return false;
    this.#holders.add(holder);
    if (isNew) this.#bytes += holder.length;
    if (this.sample.length < SAMPLE_IDS) this.sample.push(eventIdOf(event));
    this.count++;
    return true;
  }

  addKey(key: Key): boolean {
    if (this.count >= this.#countMax) return false;
    const shown = (): string => String(keyToBytes(key.slice(0, SAMPLE_KEY_BYTES)));
    if (this.sample.length < SAMPLE_IDS) this.sample.push(shown());
    this.count++;
    return true;
  }
}

interface StepInput {
  readonly task: BulkTaskRow;
  readonly batch: StepBatch;
}

interface StepResult extends Pick<BulkTaskStep, "change"> {
  readonly scanned: number;
  readonly isOver: boolean;
  readonly cursor: Pick<BulkTaskRow, "events" | "runs" | "movesNumber" | "letters" | "keys">;
}

function stepOf(deps: BulkTaskStepDependencies, stepping: StepInput): StepResult {
  const { task } = stepping;
  if (task.topicId === undefined) return keysStep(deps, stepping);
  const topic = deps.model.catalog.byId(task.topicId);
  if (topic === undefined) {
    throw new CronosError("NOT_FOUND", `Topic ${task.filter.topic} was deleted`);
  }
  if (topic.away !== undefined) throw topicMovedError(topic.name);
  return (isDeadLetterTask(task) ? lettersStep : eventsStep)(deps, topic, stepping);
}

function keysStep(
  { shard, keysOf }: BulkTaskStepDependencies,
  { task, batch }: StepInput,
): StepResult {
  const keys = keysOf(task.namespaceId);
  if (keys === undefined) throw namespaceRemoved();
  const found: Key[] = [];
  const take = createKeyCollector(batch, found);
  const scan = { ...keys, prefix: toBinaryString(task.filter.prefix ?? "") };
  const { scanned, next } = scanKeyBatchByPrefix(shard.tip, scan, { from: task.keys ?? "", take });
  const change = (tx: Transaction): void => {
    tx.useReserve();
    for (const key of found) deleteKey(tx, keys, key);
  };
  return { scanned, isOver: next === undefined, cursor: { keys: next }, change };
}

function createKeyCollector(
  batch: StepBatch,
  found: Key[],
): (listed: ListedKey) => KeyScanDecision {
  return ({ key }) => (batch.addKey(key) && found.push(key) > 0 ? "taken" : "stop");
}

function namespaceRemoved(): CronosError {
  return new CronosError("NOT_FOUND", "The task's namespace was removed");
}

/** Returns the task's cutoff time. Events published or dead-lettered after it are not changed. */
function cutoffOf({ createdAt, asOf = Infinity }: BulkTaskRow): number {
  return Math.min(createdAt, asOf);
}

/**
 * Returns whether the task cancels the event as the copy of an older one. A dry run leaves out the
 * copies that were made after it began, because it may have counted their originals.
 */
function isCopyToCancel(task: BulkTaskRow, event: EventScanMatch["event"]): boolean {
  if (task.action !== "cancel") return false;
  if (task.dryRun === true && event.createdAt > task.createdAt) return false;
  return (readOrigin(event.bytes, event.start, event.end) ?? Infinity) <= cutoffOf(task);
}

function eventsStep(
  { shard, model }: MonitorDependencies,
  topic: Topic,
  { task, batch }: StepInput,
): StepResult {
  const { action, filter, at = 0, movesNumber: lastNumber } = task;
  const newest = cutoffOf(task);
  const states = filter.states ?? unfinishedEventStates;
  const scan = buildEventScan(model, topic, { ...filter, states, order: "life" });
  if (scan === undefined) throw new CronosError("NOT_FOUND", `Group ${filter.group} was deleted`);
  const selection = { topic, cutoff: newest, matches: scan.matches, lastNumber };
  const moves = cancelsEvents(task)
    ? model.changes.taskMoves.track(task.id, shard.tip, selection)
    : undefined;
  // Events may have moved behind the cursors unnoticed, unless the notes are still the same.
  const { events, runs: runCursor } = moves?.number === lastNumber ? task : atStart;
  const position = { events, runs: runCursor, movesNumber: moves?.number };
  const locations: EventLocation[] = [];
  const cancelsRuns = action === "cancel" && topic.jobs.hasRunRows === true;
  const take = ({ event }: EventScanMatch): boolean => {
    const { bytes, start, end } = event;
    const encoded = bytes.subarray(start, end);
    // A cancelled run may keep its event, which later steps would otherwise count again.
    if (cancelsRuns && model.runs.isUndoing(shard.tip, topic, eventIdOf(encoded))) return true;
    return batch.add(encoded, bytes) && locations.push(event) > 0;
  };
  const { open } = model.dispatcher;
  const { catalog, dedup } = model;
  const awaited = new AwaitedEventFinder(shard.tip, { catalog, dedup: dedup.index, open });
  const isSkipped = ({ event }: EventScanMatch): boolean => {
    const { bytes, start, end } = event;
    if (event.createdAt > newest && !isCopyToCancel(task, event)) return true;
    // The scan may meet an event again that this step has taken, or an earlier step has moved.
    if (moves?.unexamined.has(event) === true) return true;
    if (action !== "move") return false;
    // As in reschedule(), only its id makes a join run before its children have ended.
    if (filter.id === undefined && isWaitingJoin(bytes, start, end)) return true;
    return readScheduleTime(bytes, start, end) === at || awaited.isAwaited(event);
  };
  const change = (tx: Transaction): void => {
    // Allow reserved disk space: cancelling is meant to free space, but its history entry may be
    // larger than a small event.
    if (action === "cancel") tx.useReserve();
    model.changes.changeAt(
      tx,
      locations,
      action === "move" ? { kind: "reschedule", at } : { kind: "cancel" },
    );
  };
  if (moves && !scanLocations(shard.tip, scan, { open, locations: moves.unexamined, take }))
    return { scanned: 0, isOver: false, cursor: position, change };
  if (runCursor !== undefined) {
    const runs = scanRunSlice(shard.tip, scan, {
      open,
      cursor: runCursor,
      cutoff: newest,
      locationsOf: (id) => model.changes.locationsOf(topic, id),
      take: (it) => moves?.unexamined.has(it.event) === true || take(it),
    });
    return { scanned: 0, isOver: runs === undefined, cursor: { ...position, runs }, change };
  }
  const { scanned, next } = scanEventSlice(shard.tip, scan, {
    open,
    cursor: events ?? [0],
    take: (it) => isSkipped(it) || take(it),
  });
  const mayHaveMissedRuns = cancelsEvents(task) && topic.jobs.hasRunRows === true;
  const runs = next === undefined && mayHaveMissedRuns ? {} : undefined;
  const cursor = { ...position, events: next, runs };
  return { scanned, isOver: (next ?? runs) === undefined, cursor, change };
}

function lettersStep(
  deps: MonitorDependencies,
  topic: Topic,
  { task, batch }: StepInput,
): StepResult {
  const { shard, model, clock } = deps;
  const { action, filter, letters: cursor } = task;
  const groups = matchingGroups(model, [topic], filter);
  requireDeadLettersIndexed(groups);
  const to = Math.min(filter.to ?? Infinity, cutoffOf(task) + 1);
  const letters: { letter: DeadLetterMatch; replaced: readonly LocatedDeadLetter[] }[] = [];
  const debounced = new DebouncedRedrives(shard.tip, model.changes.locator(shard.tip));
  const take = (letter: DeadLetterMatch): boolean => {
    const replaced = action === "retry" ? debounced.admit(letter.group, letter) : [];
    if (replaced === undefined) return true;
    const { event } = letter.failed;
    return batch.add(event, event) && letters.push({ letter, replaced }) > 0;
  };
  const slice = scanDeadLetterSlice(
    shard.tip,
    buildDeadLetterScan(groups, { ...filter, to }, false),
    {
      cursor,
      take,
    },
  );
  const change = (tx: Transaction): void => {
    const how =
      action === "retry"
        ? ({ kind: "redriven", at: clock.now() } as const)
        : ({ kind: "purged" } as const);
    const requeued = new RequeuedLetterFinder();
    for (const { letter, replaced } of letters) {
      const { history, results } = model;
      redriveOrPurgeDeadLetter(
        tx,
        { group: letter.group, letter, replaced, requeued, history, results },
        how,
      );
    }
  };
  return { scanned: slice.scanned, isOver: slice.isOver, cursor: { letters: slice.next }, change };
}
