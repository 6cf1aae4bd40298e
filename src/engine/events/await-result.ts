/** The wait loop of result(), shared by the local shard, remote shards and the network client. */
import { isUnfinished } from "../../models/events/changes/event-state.ts";
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { Clock } from "../../ports/clock.ts";
import { checkDelay } from "./check-delay.ts";
import type { ResultOptions } from "./results-api.ts";

export function isResultFinalOrUpdated(
  value: EventResult | undefined,
  { knownUpdates }: ResultOptions,
): boolean {
  if (value === undefined || !isUnfinished(value.state)) return true;
  return knownUpdates !== undefined && value.updates !== knownUpdates;
}

/**
 * Calls `poll` with the remaining time until its result ends the wait or the time is up. `poll` may
 * return early.
 */
export async function awaitResult(
  clock: Clock,
  options: ResultOptions,
  poll: (waitMs: number) => Promise<EventResult | undefined>,
): Promise<EventResult | undefined> {
  const { waitMs = 0, signal } = options;
  if (waitMs !== Infinity) checkDelay("Result waitMs", waitMs);
  const end = clock.monotonic() + waitMs;
  for (let leftMs = waitMs; ;) {
    signal?.throwIfAborted();
    const value = await poll(leftMs);
    leftMs = Math.ceil(end - clock.monotonic());
    if (leftMs <= 0 || isResultFinalOrUpdated(value, options)) return value;
  }
}
