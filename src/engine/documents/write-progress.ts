/** Determines how much of a write that commits step by step is stored after it has failed. */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { isPartlyApplied, outcomeOfFailedCall } from "../../base/outcome.ts";
import type { PendingWrites } from "../../shard/batch.ts";

/** Pairs a write's running totals with log records, because recent records can still be lost. */
export class WriteProgress<Totals> {
  readonly #steps: { readonly record: PendingWrites | undefined; readonly totals: Totals }[] = [];
  #durable: Totals;

  constructor(initial: Totals) {
    this.#durable = initial;
  }

  get spansRecords(): boolean {
    return this.#steps.length > 1;
  }

  /** Records the totals after a step. `record` is Shard.pending in the tick of that step. */
  add(record: PendingWrites | undefined, totals: Totals): void {
    if (this.#steps.at(-1)?.record === record) this.#steps.pop();
    this.#steps.push({ record, totals });
    this.#dropDurableSteps();
  }

  /** Returns the totals of the stored steps, or undefined if they cannot be known. */
  storedAfter(error: unknown): Totals | undefined {
    this.#dropDurableSteps();
    // Only a full disk proves that a failed append is not in the log.
    const isRefused = isCronosError(error, "DISK_FULL");
    const isKnown = this.#steps.every(({ record }) => isRefused && record?.state === "lost");
    return isKnown ? this.#durable : undefined;
  }

  #dropDurableSteps(): void {
    for (let step = this.#steps[0]; step !== undefined; step = this.#steps[0]) {
      if (step.record !== undefined && step.record.state !== "durable") return;
      this.#durable = step.totals;
      this.#steps.shift();
    }
  }
}

/** The stored effect of an update or delete. A deleted document counts as matched and modified. */
export interface AppliedCounts {
  readonly matched: number;
  readonly modified: number;
}

export const nothingApplied: AppliedCounts = { matched: 0, modified: 0 };

/** Adds the counts to the error's details, in which they also travel between nodes. */
export function withAppliedCounts(error: unknown, counts: AppliedCounts | undefined): unknown {
  if (counts?.matched === 0 && appliedCountsOf(error)?.matched === 0) return error;
  const { code, message, details } = toCronosError(error);
  const applied = counts ?? "unknown";
  return new CronosError(code, message, { cause: error, details: { ...details, applied } });
}

/** Returns what a failed statement has stored, or undefined if that is not known. */
export function appliedCountsOf(error: unknown): AppliedCounts | undefined {
  if (outcomeOfFailedCall(error) === "unknown") return undefined;
  const { applied } = toCronosError(error).details;
  if (applied !== undefined) return applied === "unknown" ? undefined : (applied as AppliedCounts);
  return isPartlyApplied(error) || isCronosError(error, "IO") ? undefined : nothingApplied;
}
