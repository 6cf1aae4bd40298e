/**
 * The runs that one operation changes. Functions edit a run's row in memory; commit() then stores
 * it, and derives its indexes, its timer and the topic's counts from it.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Drafted } from "../../../shard/write-draft.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type { RunAction, RunMessage } from "../results/run-message.ts";
import type { RunDependencies } from "./run-dependencies.ts";
import {
  deleteRows,
  readTextRow,
  RunDataKeys,
  runRowKey,
  stateIndexPrefix,
  tagIndexPrefix,
  timeAndId,
  topicPartPrefix,
} from "./run-keys.ts";
import type { RunAddress, StartRunRequest } from "../run-data/run-requests.ts";
import { isRunUnfinished, RUN_RETENTION_MS_DEFAULT } from "../run-data/run-types.ts";
import type { RunRow, RunState } from "../run-data/run-types.ts";

/** The number of a workflow's runs in each state. `blocked` runs need a newer worker. */
export type RunCounts = Partial<Record<RunState | "blocked", number>>;

export const emptyValue = new Uint8Array(0);

/** The fields of a run from which other rows are derived. */
interface Indexed {
  readonly state: RunState;
  readonly isBlocked: boolean;
  readonly timerAt: number | undefined;
}

/** The first steps of a save, written in advance. See drafted-steps.ts. */
export type DraftedSteps = Drafted<{
  readonly topic: Topic;
  readonly id: string;
  /** The run's row after these steps. */
  readonly row: RunRow;
  readonly count: number;
  /** See DraftedChildStarts. */
  readonly starts: {
    readonly isOutdated: boolean;
    check(tx: Transaction): readonly RunMessage[];
    finish(tx: Transaction): void;
  };
}>;

export class RunOperation {
  readonly tx: Transaction;
  readonly deps: RunDependencies;
  readonly topic: Topic;
  /** The time by which events fire. The shard's time is later if the clock was set back. */
  readonly now: number;
  /** Whether the operation has added rows that 0.2.0 does not know. */
  hasAddedRows = false;
  /** Whether the operation writes to a draft, so that it can reach other runs only by messages. */
  isRehearsal = false;
  draftedSteps: DraftedSteps | undefined;
  readonly #runs = new Map<string, OpenRun>();
  readonly #effects: (() => void)[] = [];

  constructor(tx: Transaction, deps: RunDependencies, topic: Topic) {
    this.tx = tx;
    this.deps = deps;
    this.topic = topic;
    this.now = Math.min(deps.clock.now(), tx.now);
  }

  get openRunCount(): number {
    return this.#runs.size;
  }

  find(id: string): OpenRun | undefined {
    const known = this.#runs.get(id);
    if (known !== undefined) return known;
    const stored = readTextRow(this.tx, runRowKey(this.topic.id, id));
    return stored === undefined ? undefined : this.#add(new OpenRun(this, id, stored));
  }

  create(id: string, row: RunRow): OpenRun {
    this.hasAddedRows = true;
    return this.#add(new OpenRun(this, id, row));
  }

  remove(run: OpenRun): void {
    this.#runs.delete(run.id);
    run.deleteRows();
  }

  /** Defers an effect until the rows are stored, because it may open the same runs again. */
  afterwards(effect: () => void): void {
    this.#effects.push(effect);
  }

  /** Sends a message to a run or job, which may be on another shard. */
  send({ topic, id }: RunAddress, action: RunAction): void {
    const { namespaceId } = this.topic;
    this.afterwards(() => this.deps.send(this.tx, { kind: "run", namespaceId, topic, id, action }));
  }

  setTimer(id: string, at: number): void {
    this.tx.put(this.timerKey(id, at), emptyValue);
    this.tx.onApplied(() => this.deps.wakeAt(this.topic, at));
  }

  timerKey(id: string, at: number): Key {
    return topicPartPrefix(this.topic.id, "timer") + timeAndId(at, id);
  }

  commit(): void {
    for (const run of this.#runs.values()) run.store();
    for (const effect of this.#effects) effect();
  }

  #add(run: OpenRun): OpenRun {
    this.#runs.set(run.id, run);
    return run;
  }
}

export class OpenRun implements RunAddress {
  readonly op: RunOperation;
  readonly tx: Transaction;
  readonly topic: string;
  readonly id: string;
  readonly row: RunRow;
  readonly keys: RunDataKeys;
  /** The delivery that this operation ends if it suspends or finishes the run. */
  deliveryId: string | undefined;
  /** The trace context of the request that creates the run. */
  trace: StartRunRequest["trace"];
  readonly #storedJson: string | undefined;
  readonly #indexed: Indexed | undefined;

  /** `row` is a new row, or the text of a stored one. */
  constructor(op: RunOperation, id: string, row: RunRow | string) {
    this.op = op;
    this.tx = op.tx;
    this.topic = op.topic.name;
    this.id = id;
    this.keys = new RunDataKeys(op.topic.id, id);
    this.row = typeof row === "string" ? (JSON.parse(row) as RunRow) : row;
    if (typeof row !== "string") return;
    this.#storedJson = row;
    this.#indexed = indexedOf(this.row);
  }

  get retentionMs(): number {
    return retentionOfRun(this.row);
  }

  read<T>(key: Key): T | undefined {
    return readJsonRow<T>(this.tx, key);
  }

  write(key: Key, value: unknown): void {
    this.tx.put(key, encodeJsonRowValue(value));
  }

  store(): void {
    const json = JSON.stringify(this.row);
    if (json === this.#storedJson) return;
    this.tx.put(runRowKey(this.op.topic.id, this.id), Buffer.from(json));
    if (this.#indexed === undefined)
      for (const key of this.#tagKeys()) this.tx.put(key, emptyValue);
    this.#reindex(indexedOf(this.row));
  }

  deleteRows(): void {
    this.tx.delete(runRowKey(this.op.topic.id, this.id));
    deleteRows(this.tx, this.keys.prefix);
    for (const key of this.#tagKeys()) this.tx.delete(key);
    this.#reindex(undefined);
  }

  #tagKeys(): Key[] {
    return Object.entries(this.row.meta ?? {}).map(([tag, value]) => {
      return tagIndexPrefix(this.op.topic.id, tag, value) + timeAndId(this.row.createdAt, this.id);
    });
  }

  #reindex(after: Indexed | undefined): void {
    const { op, tx, id } = this;
    const before = this.#indexed;
    if (before?.timerAt !== after?.timerAt) {
      if (before?.timerAt !== undefined) tx.delete(op.timerKey(id, before.timerAt));
      if (after?.timerAt !== undefined) op.setTimer(id, after.timerAt);
    }
    if (before?.state === after?.state && before?.isBlocked === after?.isBlocked) return;
    const suffix = timeAndId(this.row.createdAt, id);
    if (before) tx.delete(stateIndexPrefix(op.topic.id, before.state) + suffix);
    if (after) tx.put(stateIndexPrefix(op.topic.id, after.state) + suffix, emptyValue);
    const key = topicPartPrefix(op.topic.id, "counts");
    const counts = this.read<RunCounts>(key) ?? {};
    if (before) addTo(counts, before, -1);
    if (after) addTo(counts, after, 1);
    this.write(key, counts);
  }
}

export function retentionOfRun({ retentionMs = RUN_RETENTION_MS_DEFAULT, parent }: RunRow): number {
  return Math.max(retentionMs, parent?.retentionMs ?? 0);
}

/** Whether only workers that are too old have received the run lately. */
export function isRunBlocked(row: RunRow): boolean {
  return row.refusals !== undefined && isRunUnfinished(row);
}

/** Returns when the run next needs background work (run-timers.ts). */
export function timerOfRun(row: RunRow): number | undefined {
  if (row.copying !== undefined || row.cancelChildrenAfter !== undefined) return 0;
  if (row.resuming?.awaitedReplies === 0) return 0;
  return isRunUnfinished(row) ? row.deadline : row.expiresAt;
}

function indexedOf(row: RunRow): Indexed {
  return { state: row.state, isBlocked: isRunBlocked(row), timerAt: timerOfRun(row) };
}

function addTo(counts: RunCounts, { state, isBlocked }: Indexed, change: number): void {
  counts[state] = (counts[state] ?? 0) + change;
  if (isBlocked) counts.blocked = (counts.blocked ?? 0) + change;
}
