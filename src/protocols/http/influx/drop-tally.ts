/**
 * What a request of Prometheus or OpenTelemetry had and was not stored. These senders do not send
 * it again, and hardly show the response, so the server logs and counts it.
 */
import { toCronosError } from "../../../base/errors.ts";
import type { WriteOutcome } from "../../../models/series/lines/write-report.ts";

export type DropReason =
  | "invalid"
  | "refused"
  | "not_finite"
  | "native_histogram"
  | "exemplar"
  | "request";

export interface DroppedSamples {
  readonly protocol: "prometheus" | "otlp";
  readonly database: string;
  readonly reason: DropReason;
  /** Of samples; of requests for the reason "request". */
  readonly count: number;
  /** Describes the first of them. */
  readonly example: string;
}

export interface DropListener {
  /** Logs and counts what Prometheus and OpenTelemetry sent and was not stored. */
  readonly onDropped?: ((dropped: DroppedSamples) => void) | undefined;
}

const EXAMPLE_CHARACTERS_MAX = 300;

export class DropTally {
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

  /** Nothing of the request is acknowledged, so it is counted in place of its samples. */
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

  report(to: DropListener, source: Pick<DroppedSamples, "protocol" | "database">): void {
    for (const [reason, drops] of this.#reasons) to.onDropped?.({ ...source, reason, ...drops });
  }
}
