/**
 * Stores the outcomes of a schedule's latest occurrences: at least 112 notes, in rows of 16. Each
 * run rewrites the newest row (about 100 bytes), and every 16th run deletes the oldest row.
 *
 *   row key   topic id, name text, number of the row u32
 *   note      0  1  kind: the index in `kinds`
 *             1  6  the instant
 *             7  6  ran, late: ms until it was published. missed: ms until the first instant that
 *                   was not missed. extra: the number in its id
 *
 * Any number of missed instants is stored as one note, so a startup after a long downtime need not
 * compute them. A reader computes them from the schedule's rule, unless a later note records that
 * the rule has changed.
 */
import { encodeKeyU32, KEY_U48_MAX, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { schedulePastRunsPrefix, prefixUpperBound } from "../topics/rows.ts";
import { lastCronInstant } from "./cron.ts";
import type { CronRule } from "./cron.ts";

const kinds = ["ran", "late", "missed", "skipped", "extra", "other rule", "refused"] as const;
const RECORD_BYTES = 13;
const ROW_BYTES = 16 * RECORD_BYTES;
const ROWS_MAX = 8;

export interface StoredPastRun {
  readonly kind: (typeof kinds)[number];
  readonly at: number;
  readonly value: number;
}

export const scheduleRunOutcomes = [
  "ran",
  "late",
  "missed",
  "skipped",
  "refused",
  "planned",
] as const;

export interface PastRun {
  readonly at: number;
  readonly outcome: (typeof scheduleRunOutcomes)[number];
  /** The id of the run's event, if it was published. */
  readonly id?: string;
  readonly publishedAt?: number;
}

/**
 * Appends run outcomes, which must be oldest first, to the history of the schedule with this key.
 */
export function recordPastRuns(tx: Transaction, key: Key, notes: readonly StoredPastRun[]): void {
  if (notes.length === 0) return;
  const prefix = schedulePastRunsPrefix(key);
  const [newest] = tx.range(prefix, prefixUpperBound(prefix), { reverse: true, limit: 1 });
  if (newest === undefined && notes[0]?.kind === "other rule") return;
  const first = newest === undefined ? 0 : readKeyU32(newest[0], prefix.length);
  const before = newest?.[1] ?? new Uint8Array(0);
  const bytes = Buffer.alloc(before.length + notes.length * RECORD_BYTES);
  bytes.set(before);
  for (const [index, { kind, at, value }] of notes.entries()) {
    const start = before.length + index * RECORD_BYTES;
    bytes[start] = kinds.indexOf(kind);
    bytes.writeUIntLE(at, start + 1, 6);
    bytes.writeUIntLE(Math.min(Math.max(0, value), KEY_U48_MAX), start + 7, 6);
  }
  for (let row = before.length === ROW_BYTES ? 1 : 0; row * ROW_BYTES < bytes.length; row++) {
    const number = first + row;
    tx.put(prefix + encodeKeyU32(number), bytes.subarray(row * ROW_BYTES, (row + 1) * ROW_BYTES));
    if (row > 0 && number >= ROWS_MAX) tx.delete(prefix + encodeKeyU32(number - ROWS_MAX));
  }
}

export function deletePastRuns(tx: Transaction, key: Key): void {
  const prefix = schedulePastRunsPrefix(key);
  for (const [row] of Array.from(tx.range(prefix, prefixUpperBound(prefix)))) tx.delete(row);
}

export interface CronRuleWithScheduleKey extends CronRule {
  readonly name: string;
  readonly key: Key;
}

/** Yields the runs before a time, newest first. Returns whether older runs have been discarded. */
export function* readPastRuns(
  view: ReadView,
  schedule: CronRuleWithScheduleKey,
  before: number,
): Generator<PastRun, boolean> {
  const prefix = schedulePastRunsPrefix(schedule.key);
  let isSameRule = true;
  let oldest = 0;
  for (const [row, value] of Array.from(
    view.range(prefix, prefixUpperBound(prefix), { reverse: true }),
  )) {
    oldest = readKeyU32(row, prefix.length);
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    for (let start = bytes.length - RECORD_BYTES; start >= 0; start -= RECORD_BYTES) {
      const kind = kinds[bytes[start] as number];
      const at = bytes.readUIntLE(start + 1, 6);
      const number = bytes.readUIntLE(start + 7, 6);
      if (kind === "other rule") isSameRule = false;
      else if (kind === undefined || at >= before) continue;
      else if (kind !== "missed") yield runOf(schedule.name, { kind, at, value: number });
      else yield* missedRuns(schedule, at, isSameRule ? Math.min(at + number, before) : at);
    }
  }
  return oldest > 0;
}

function* missedRuns(rule: CronRule, first: number, end: number): Generator<PastRun> {
  let at = end > first ? lastCronInstant(rule, end - 1) : undefined;
  for (; at !== undefined && at > first; at = lastCronInstant(rule, at - 1)) {
    yield { at, outcome: "missed" };
  }
  yield { at: first, outcome: "missed" };
}

function runOf(name: string, { kind, at, value }: StoredPastRun): PastRun {
  const id = `${name}@${at}`;
  if (kind === "extra") return { at, outcome: "ran", id: `${id}-${value}`, publishedAt: at };
  if (kind === "refused") return { at, outcome: kind };
  if (kind !== "ran" && kind !== "late") return { at, outcome: "skipped" };
  return { at, outcome: kind, id, publishedAt: at + value };
}
