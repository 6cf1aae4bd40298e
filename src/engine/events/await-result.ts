/** The wait loop of result() and readOutput(), for local and remote shards and the client. */
import { rejectOnAbort } from "../../base/cancellation.ts";
import { isUnfinished } from "../../models/events/changes/event-state.ts";
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { Clock } from "../../ports/clock.ts";
import { checkDelay } from "./check-delay.ts";
import type { ResultOptions } from "./results-api.ts";
import type { OutputPage } from "../../models/events/runs/run-reader.ts";

export function isResultFinalOrUpdated(
  value: EventResult | undefined,
  { knownUpdates }: ResultOptions,
): boolean {
  if (value === undefined || !isUnfinished(value.state)) return true;
  return knownUpdates !== undefined && value.updates !== knownUpdates;
}

export function hasOutputOrEnded({ chunks, isFinished }: OutputPage): boolean {
  return isFinished || chunks.length > 0;
}

export function awaitResult(
  clock: Clock,
  options: ResultOptions,
  poll: (waitMs: number) => Promise<EventResult | undefined>,
): Promise<EventResult | undefined> {
  return pollUntil(
    clock,
    { ...options, endsWait: (value) => isResultFinalOrUpdated(value, options) },
    poll,
  );
}

export function awaitOutput(
  clock: Clock,
  options: ResultOptions,
  poll: (waitMs: number) => Promise<OutputPage>,
): Promise<OutputPage> {
  return pollUntil(clock, { ...options, endsWait: hasOutputOrEnded }, poll);
}

/**
 * Calls `poll` with the remaining time until its result ends the wait or the time is up. `poll` may
 * return early. It may also ignore the signal, as a wait on another shard does, so an abort does not
 * wait for it: a caller whose permission was revoked must not receive its result.
 */
async function pollUntil<Value>(
  clock: Clock,
  options: ResultOptions & { readonly endsWait: (value: Value) => boolean },
  poll: (waitMs: number) => Promise<Value>,
): Promise<Value> {
  const { waitMs = 0, signal } = options;
  if (waitMs !== Infinity) checkDelay("Result waitMs", waitMs);
  const end = clock.monotonic() + waitMs;
  for (let leftMs = waitMs; ;) {
    signal?.throwIfAborted();
    const polled = poll(leftMs);
    const value = await (signal === undefined ? polled : rejectOnAbort(polled, signal));
    leftMs = Math.ceil(end - clock.monotonic());
    if (leftMs <= 0 || options.endsWait(value)) return value;
  }
}
