/**
 * Measures the size of the counted rows (row-owners.ts) of a namespace and its descendants. The
 * rows are scanned once, in steps; after that, each operation reports its size change. They are
 * rescanned only after an operation whose change is unknown, such as deleting a large range.
 *
 *   due ── step() ──> planning ── step() … ──> reading ── step() … ──> exact ── measureAgain() ──> due
 *
 * The scan runs in key order while writes continue. A change to a row already scanned is added to
 * the sum, and any other change is seen when the scan gets there. So no snapshot has to pin disk
 * space.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { asOneStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { WriteOutcomeListener } from "../../shard/write-usage.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { meteredRangesOf } from "./metered-ranges.ts";
import type { MeteredRange } from "./metered-ranges.ts";
import type { StorageUsageDelta } from "./row-changes.ts";
import { sharesOfRow } from "./shared-rows.ts";
import { noTopics } from "./topic-usage-meter.ts";
import type { TopicPlacement } from "./topic-usage-meter.ts";

/** The maximum rows and bytes that one scan step reads. Either takes about a millisecond. */
const STEP_ROWS = 1_000;
const STEP_BYTES = 1024 * 1024;
/** Opening a range costs as much as reading this many rows. */
const RANGE_ROWS = 5;
/** So many steps of the plan run at once, which suffices for all that one step can scan. */
const PLANNING_STEPS = 4;

/** Lists the ranges to scan. */
interface Planning {
  readonly view: ResumableView;
  readonly steps: Steps<MeteredRange[]>;
}

interface Reading {
  /** The ranges left to scan, in reverse order. */
  readonly parts: MeteredRange[];
  /** The scan position. Rows before this key are included in `bytes`. */
  next: Key;
  bytes: number;
}

export class RowStorageMeter {
  /** The measured size. During a rescan, it is the previous result plus the changes since. */
  bytes = 0;
  readonly #shard: Pick<Shard, "tip">;
  /** The path of a namespace with everything in it, or a keyspace alone. */
  readonly #scope: string | Keyspace;
  #isStale = true;
  #topics: TopicPlacement = noTopics;
  #planning: Planning | undefined;
  #reading: Reading | undefined;
  #steps = 0;

  constructor(shard: Pick<Shard, "tip">, scope: string | Keyspace) {
    this.#shard = shard;
    this.#scope = scope;
  }

  get isDue(): boolean {
    return this.#isStale || this.#isMeasuring();
  }

  measureAgain(): void {
    this.#isStale = true;
  }

  /** Forgets the size and any scan in progress, so that the size is too low until it is exact. */
  restart(): void {
    this.bytes = 0;
    this.#isStale = true;
    this.#planning = this.#reading = undefined;
  }

  /** Adds an estimate of a change that add() could not count, at the row `key`. */
  estimate(key: Key, bytes: number): void {
    this.#count({ rows: [[key, bytes]], bytes, isIncomplete: true }, 1);
  }

  /**
   * Sets the namespace's topics. Another map causes a rescan, because a
   * topic is not in the catalog while its rows are deleted, or copied from another shard.
   */
  setTopics(topics: TopicPlacement): void {
    if (topics === this.#topics) return;
    this.#isStale = true;
    this.#topics = topics;
  }

  /** Runs the first step of a due scan immediately. A small namespace needs only that step. */
  begin(): void {
    if (!this.#isStale || this.#isMeasuring()) return;
    try {
      this.step();
    } catch (error) {
      // Ignore corruption here, because the next background step hits it again and logs it.
      if (!isCronosError(error, "CORRUPTION")) throw error;
    }
  }

  /**
   * Accounts for an operation that is about to be applied. A prepared transaction, which counts
   * from now on, reports its outcome to the returned function.
   */
  add(change: StorageUsageDelta): WriteOutcomeListener {
    const steps = this.#steps;
    this.#count(change, 1);
    return (isApplied) => {
      // A scan since then has not seen the rows.
      if (this.#steps !== steps) this.measureAgain();
      else if (!isApplied) this.#count(change, -1);
    };
  }

  #count(change: Pick<StorageUsageDelta, "rows" | "bytes" | "isIncomplete">, sign: 1 | -1): void {
    const { rows, bytes, isIncomplete } = change;
    // A negative sum shows that the estimate was too low.
    this.#isStale ||= isIncomplete || this.bytes + sign * bytes < 0;
    this.bytes = Math.max(0, this.bytes + sign * bytes);
    const reading = this.#reading;
    if (reading === undefined) return;
    for (const [key, grown] of rows) if (key < reading.next) reading.bytes += sign * grown;
  }

  step(): void {
    this.#steps++;
    const { tip } = this.#shard;
    const reading = (this.#reading ??= this.#plan(tip));
    if (reading === undefined) return;
    if (readSome(tip, reading)) {
      this.#reading = undefined;
      this.bytes = reading.bytes;
    } else {
      this.bytes = Math.max(this.bytes, reading.bytes);
    }
  }

  #isMeasuring(): boolean {
    return this.#planning !== undefined || this.#reading !== undefined;
  }

  /** Continues the plan. A change of the namespaces, buckets or topics meanwhile causes another scan. */
  #plan(tip: ReadView): Reading | undefined {
    const { view, steps } = (this.#planning ??= this.#startPlanning(tip));
    view.resume(tip);
    try {
      for (let count = 0; count < PLANNING_STEPS; count++) {
        const step = steps.next();
        if (step.done !== true) continue;
        this.#planning = undefined;
        return { parts: step.value, next: "", bytes: 0 };
      }
      return undefined;
    } catch (error) {
      this.#planning = undefined;
      this.#isStale = true;
      throw error;
    } finally {
      view.pause();
    }
  }

  #startPlanning(tip: ReadView): Planning {
    const scope = this.#scope;
    const view = new ResumableView(tip);
    const steps =
      typeof scope === "string"
        ? meteredRangesOf(view, scope, this.#topics.keys())
        : asOneStep(() => scope.ranges.toReversed());
    this.#isStale = false;
    return { view, steps };
  }
}

/** Scans rows for one step. Returns true once the scan is complete. */
function readSome(view: ReadView, reading: Reading): boolean {
  let rows = 0;
  let bytes = 0;
  for (let part = reading.parts.at(-1); part !== undefined; part = reading.parts.at(-1)) {
    if (rows >= STEP_ROWS) return false;
    rows += RANGE_ROWS;
    if (part.bucketId !== undefined) {
      reading.bytes += readBucketTotals(view, part.bucketId).bytes;
    } else {
      const start = reading.next > part.start ? reading.next : part.start;
      const scan = new TombstoneLimitedScan(start, part.end);
      for (const [key, value] of scan.rows(view)) {
        if (part.isOwn === undefined) reading.bytes += key.length + value.length;
        else
          for (const [, own] of sharesOfRow(view, [key, value]).filter(part.isOwn))
            reading.bytes += own;
        reading.next = `${key}\0`;
        bytes += value.length;
        if (++rows >= STEP_ROWS || bytes >= STEP_BYTES) return false;
      }
      if (scan.next !== undefined) {
        reading.next = scan.next;
        return false;
      }
    }
    reading.next = part.end;
    reading.parts.pop();
  }
  return true;
}
