/**
 * The inbox of a run holds unread signals, and the outcomes of its children and jobs. The operation
 * that takes an entry also ends the waiting step, so no entry is lost or read twice.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU48, readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import { decodeJsonRowValue, eventOffsetFromKeySuffix } from "../topics/rows.ts";
import { emptyValue } from "./open-run.ts";
import type { OpenRun } from "./open-run.ts";
import { formatRunLabel } from "./run-errors.ts";
import { RowBudget, rowsUnder, timeAndId } from "./run-keys.ts";
import { wakeRun } from "./run-scheduling.ts";
import { endStep, findStep } from "./run-steps.ts";
import type { StepRow, StoredSignal } from "../run-data/run-types.ts";
import { requireNewestCode } from "./deployment.ts";

const UNREAD_SIGNALS_MAX = 100_000;
/** After a restart, signal ids are remembered for the run's retention time, but at least this. */
const SIGNAL_ID_MS_MIN = 86_400_000;
const IDS_FORGOTTEN_MAX = 10_000;

export type ChildEnd = BatchChildOutcome & { readonly at: number };

interface EndedWait {
  readonly step: StepRow;
  readonly at: number;
  /** The number of the signal, which orders signals of the same millisecond. */
  readonly number?: number;
}

export function isSignalKnown(run: OpenRun, id: string | undefined): boolean {
  return id !== undefined && run.tx.get(run.keys.named("signalId", id)) !== undefined;
}

export function checkInboxSpace(run: OpenRun): void {
  if ((run.row.unreadSignals ?? 0) < UNREAD_SIGNALS_MAX) return;
  const text = `${formatRunLabel(run)} cannot have more than ${UNREAD_SIGNALS_MAX} unread signals`;
  throw new CronosError("TOO_LARGE", text);
}

export function addSignal(run: OpenRun, signal: StoredSignal, isRead = false): void {
  const { row, keys, tx } = run;
  const number = ++row.signals;
  if (signal.id !== undefined) {
    tx.put(keys.named("signalId", signal.id), emptyValue);
    run.write(keys.part("signalIdByTime") + timeAndId(signal.at, signal.id), signal.id);
  }
  if (isRead) return run.write(keys.numbered("readSignal", number), signal);
  row.unreadSignals = (row.unreadSignals ?? 0) + 1;
  run.write(keys.named("unreadSignal", signal.name) + encodeKeyU48(number), signal);
  if (row.awaited === undefined) return;
  // Newer code may wait for other signals than the code that has suspended the run.
  if (row.awaited.includes(signal.name) || requireNewestCode(run)) wakeRun(run);
}

/** Puts the signal that a step has taken back into the inbox, at its original position. */
export function returnSignal(run: OpenRun, stepName: string): void {
  const { tx, keys, row } = run;
  const number = findStep(tx, keys, stepName)?.signalNumber;
  if (number === undefined) return;
  const signal = must(run.read<StoredSignal>(keys.numbered("readSignal", number)));
  run.write(keys.named("unreadSignal", signal.name) + encodeKeyU48(number), signal);
  row.unreadSignals = (row.unreadSignals ?? 0) + 1;
}

export function forgetOldSignalIds({ tx, keys, op, retentionMs }: OpenRun): void {
  const before = Math.max(0, op.now - Math.max(retentionMs, SIGNAL_ID_MS_MIN));
  const end = keys.numbered("signalIdByTime", before);
  const rows = tx.range(keys.part("signalIdByTime"), end, { limit: IDS_FORGOTTEN_MAX });
  const old = Array.from(rows, ([key, value]) => {
    return [key, keys.named("signalId", decodeJsonRowValue<string>(value))];
  });
  for (const key of old.flat()) tx.delete(key);
}

/** Whether endWaits() would find a signal or an outcome. */
export function hasInboxEntryFor(run: OpenRun, waits: readonly StepRow[]): boolean {
  if (waits.some((step) => oldestSignal(run, step) !== undefined)) return true;
  return readChildEnds(run, new RowBudget(1)).length > 0;
}

/** Ends the waits that are over, earliest first. This order decides a Promise.race(). */
export function endWaits(run: OpenRun, waits: readonly StepRow[]): StepRow[] {
  const budget = new RowBudget();
  const ended = readChildEnds(run, budget).flatMap((entry) => takeChildEnd(run, entry) ?? []);
  const timers: EndedWait[] = [];
  for (const step of waits) {
    if (budget.isSpent) break;
    const received = takeSignal(run, step);
    if (received !== undefined) {
      budget.spend(must(received.step.result).length);
      ended.push(received);
    } else if (step.until !== undefined && step.until <= run.op.now) {
      const delayed = run.op.topic.delayedChanges?.signalTo(run.id, step.signals ?? []);
      if (delayed !== undefined && delayed.calledAt <= step.until) continue;
      timers.push({ step: { ...step, state: "done" }, at: step.until });
    }
  }
  // Timers wait while the inbox has more, so that they cannot beat an entry that arrived in time.
  const all = budget.isSpent ? ended : [...ended, ...timers];
  all.sort((a, b) => a.at - b.at || (a.number ?? 0) - (b.number ?? 0));
  return all.map(({ step }) => endStep(run, step));
}

function oldestSignal({ tx, keys, row }: OpenRun, { signals = [], until = Infinity }: StepRow) {
  let oldest: { key: Key; number: number; signal: StoredSignal } | undefined;
  if (!row.unreadSignals) return undefined;
  for (const name of signals) {
    const budget = new RowBudget();
    for (const [key, value] of rowsUnder(tx, keys.named("unreadSignal", name))) {
      const number = eventOffsetFromKeySuffix(key);
      if (budget.isSpent || (oldest !== undefined && oldest.number < number)) break;
      const signal = decodeJsonRowValue<StoredSignal>(value);
      if (signal.at <= until) {
        oldest = { key, number, signal };
        break;
      }
      // A late signal may have been stored before a timely one that a transaction delayed.
      budget.spend(value.length);
    }
  }
  return oldest;
}

function takeSignal(run: OpenRun, step: StepRow): EndedWait | undefined {
  const oldest = oldestSignal(run, step);
  if (oldest === undefined) return undefined;
  const { key, number, signal } = oldest;
  run.tx.delete(key);
  run.write(run.keys.numbered("readSignal", number), signal);
  run.row.unreadSignals = must(run.row.unreadSignals) - 1;
  const done = {
    ...step,
    state: "done",
    signal: signal.name,
    signalId: signal.id,
    signalNumber: number,
    result: signal.data,
  } as const;
  return { step: done, at: signal.at, number };
}

function readChildEnds({ tx, keys, row }: OpenRun, budget: RowBudget): [string, ChildEnd][] {
  const ends: [string, ChildEnd][] = [];
  if (row.hasChildren !== true) return ends;
  const prefix = keys.part("childEnd");
  for (const [key, value] of rowsUnder(tx, prefix)) {
    ends.push([readKeyText(key, prefix.length).text, decodeJsonRowValue(value)]);
    budget.spend(value.length);
    if (budget.isSpent) break;
  }
  return ends;
}

function takeChildEnd(run: OpenRun, [name, end]: [string, ChildEnd]): EndedWait | undefined {
  const step = must(findStep(run.tx, run.keys, name));
  const { state, result, at } = end;
  run.tx.delete(run.keys.named("childEnd", name));
  if (step.sequence !== undefined) return undefined;
  if (state === "done") return { step: { ...step, state, result }, at };
  const error = end.error ?? `The ${step.kind === "job" ? "job" : "child run"} was cancelled`;
  const hasChildDied = state === "dead" || undefined;
  return { step: { ...step, state: "failed", failure: { error }, hasChildDied }, at };
}
