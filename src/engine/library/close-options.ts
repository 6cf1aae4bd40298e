/** The options of db.close(). */
import type { CloseOptions } from "./database-api.ts";
import { checkDelay } from "../events/check-delay.ts";
import { checkShape, objectWithFields, numberShape, optional } from "../common/shape.ts";

/** How long close() waits for running handlers. */
const CLOSE_MS_DEFAULT = 30_000;

const closeOptionsShape = objectWithFields<CloseOptions>({ timeoutMs: optional(numberShape) });

/**
 * Returns the timeout from close()'s options, or throws INVALID_ARGUMENT. An argument that is not a
 * plain object is ignored, because programs register `db.close` as a listener, which then receives
 * a signal name or an event.
 */
export function parseCloseTimeoutMs(given: unknown): number {
  const isObject = typeof given === "object" && given !== null;
  const prototype: unknown = isObject ? Reflect.getPrototypeOf(given) : undefined;
  const isPlain = isObject && (prototype === null || Object.getPrototypeOf(prototype) === null);
  if (!isPlain) return CLOSE_MS_DEFAULT;
  checkShape(closeOptionsShape, given, "db.close() options");
  const { timeoutMs = CLOSE_MS_DEFAULT }: CloseOptions = given;
  checkDelay("db.close() timeoutMs", timeoutMs);
  return timeoutMs;
}
