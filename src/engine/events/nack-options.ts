/** Checks the options of ack() and nack(), and turns them into the outcome of a delivery. */
import type {
  FailureOutcome,
  SuccessOutcome,
} from "../../models/events/deliveries/delivery-outcome-writer.ts";
import { checkTextSize, RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import {
  checkShape,
  objectWithFields,
  booleanOrNullShape,
  numberShape,
  optional,
  textShape,
} from "../common/shape.ts";
import { checkDelay } from "./check-delay.ts";
import type { NackOptions } from "./events-api.ts";
import type { AckOptions } from "./results-api.ts";

export const nackOptionsShape = objectWithFields<NackOptions>({
  delayMs: optional(numberShape),
  stack: optional(textShape),
  final: optional(booleanOrNullShape),
});

const acknowledged: SuccessOutcome = { ok: true };

/**
 * Converts ack() options to an outcome, or throws TOO_LARGE for an oversized result. Unknown
 * options are ignored, because programs pass a bound ack() as a callback.
 */
export function ackOutcome(options: AckOptions | undefined): SuccessOutcome {
  const result = options?.result;
  if (result === undefined) return acknowledged;
  checkShape(textShape, result, "ack() options.result");
  checkTextSize("Result", result, RESULT_BYTES_MAX);
  return { ok: true, result };
}

/** Converts nack() arguments to an outcome. Throws INVALID_ARGUMENT for invalid options. */
export function nackOutcome(error = "", options: NackOptions = {}): FailureOutcome {
  checkShape(nackOptionsShape, options, "nack() options");
  const { delayMs, stack, final } = options;
  const failed = { ok: false, error, stack, isFinal: final === true } as const;
  if (delayMs === undefined) return failed;
  checkDelay("Nack delayMs", delayMs);
  return { ...failed, delayMs };
}
