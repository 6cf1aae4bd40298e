/** Checks the options of nack(). */
import { checkShape, fields, number, optional, text } from "../common/shape.ts";
import type { NackOptions } from "./events-api.ts";

export const nackOptions = fields<NackOptions>({
  delayMs: optional(number),
  stack: optional(text),
});

/** Throws INVALID_ARGUMENT for wrong options of EventDelivery.nack(). */
export function checkNackOptions(options: unknown): void {
  if (options !== undefined) checkShape(nackOptions, options, "nack() options");
}
