/**
 * Counts the samples of a Prometheus or OpenTelemetry request that were not stored. These senders
 * do not resend such samples and rarely show the response, so the server logs and counts the loss.
 */
import { toCronosError } from "../../../base/errors.ts";
import type { WriteOutcome } from "../../../models/series/lines/write-report.ts";

export type DropReason = "invalid" | "refused" | "native_histogram" | "exemplar" | "request";

export interface DroppedSamples {
  readonly protocol: "prometheus" | "otlp";
  readonly database: string;
  readonly reason: DropReason;
  /** The number of dropped samples, or of requests if the reason is "request". */
  readonly count: number;
  /** A description of the first dropped sample. */
  readonly example: string;
}

export interface DroppedSampleListener {
  /** Called to log and count Prometheus and OpenTelemetry samples that were not stored. */
  readonly onDropped?: ((dropped: DroppedSamples) => void) | undefined;
}

const EXAMPLE_CHARACTERS_MAX = 300;

export class DroppedSampleCounter {
  readonly #reasons = new Map<DropReason, { count: number; readonly example: string }>();

  add(reason: DropReason, example: string, count = 1): void {
    const known = this.#reasons.get(reason);
    if (known !== undefined) known.count += count;
    else if (count > 0) {
      this.#reasons.set(reason, { count, example: example.slice(0, EXAMPLE_CHARACTERS_MAX) });
    }
  }

  /** Adds the lines that the database has refused. */
  addOutcome({ dropped = 0, unreadable = 0, refusedLines, message = "" }: WriteOutcome): void {
    this.add("refused", refusedLines?.[0]?.reason ?? message, dropped + unreadable);
  }

  /** Records that the whole request failed, which replaces the counts of individual samples. */
  fail(error: unknown): void {
    this.#reasons.clear();
    this.add("request", typeof error === "string" ? error : toCronosError(error).message);
  }

  countOf(reasons: readonly DropReason[]): number {
    return reasons.reduce((sum, reason) => sum + (this.#reasons.get(reason)?.count ?? 0), 0);
  }

  examplesOf(reasons: readonly DropReason[]): string {
    return reasons.flatMap((reason) => this.#reasons.get(reason)?.example ?? []).join("; ");
  }

  report(to: DroppedSampleListener, source: Pick<DroppedSamples, "protocol" | "database">): void {
    for (const [reason, drops] of this.#reasons) to.onDropped?.({ ...source, reason, ...drops });
  }
}
