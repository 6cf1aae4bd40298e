/**
 * The limit on the keys, fields or other repeated arguments of one command. A command is atomic, so
 * all other clients wait while it runs.
 */
import { CronosError } from "../../base/errors.ts";

export interface CommandItemLimitOptions {
  /** The current value of the setting. There is no limit if it is 0 or absent. */
  readonly commandItemsMax?: number | undefined;
}

/** Returns a TOO_LARGE error if `count` exceeds `max`, otherwise undefined. */
export function findTooManyItemsError(
  name: string,
  count: number,
  max = 0,
): CronosError | undefined {
  if (max === 0 || count <= max) return undefined;
  const found = `${name} has ${count} keys, fields or other items: expected at most ${max}`;
  const advice = "split it, or raise --command-max-items (commandItemsMax in open())";
  return new CronosError("TOO_LARGE", `${found}; ${advice}`, { details: { count, max } });
}
