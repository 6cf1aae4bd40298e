/**
 * The stored usage of a group's rate limit per key. It is read apart from the group's limiter
 * (limiter.ts), which may not exist yet, and which takes it over without a pass over the keys.
 */
import type { Key } from "../../../base/key.ts";
import { readKeyText } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import { ConcurrencyAndRateLimiter } from "./concurrency-and-rate-limiter.ts";
import { effectivePerKeyLimits } from "./group-limits.ts";
import type { ConcurrencyAndRateLimits, GroupLimits } from "./group-limits.ts";
import type { ClockReading } from "./rate-window.ts";

interface UsageSource {
  /** The prefix of the group's rows. The row with exactly this key is that of the whole group. */
  readonly prefix: Key;
  readonly limits: GroupLimits;
  readonly time: ClockReading;
  /** Receives each row whose usage has expired. Its key gets no limiter. */
  readonly onExpired: (row: Key) => void;
}

export class StoredKeyUsage {
  readonly limiters = new Map<string, ConcurrencyAndRateLimiter>();
  /** Called when a key may be below its limit again. */
  onOpen: (key: string) => void = () => {};

  *load(reader: SteppedRowReader, { prefix, limits, time, onExpired }: UsageSource): Steps<void> {
    const perKey = effectivePerKeyLimits(limits);
    yield* reader.forEach(prefix, ([row, value]) => {
      if (row.length === prefix.length) return;
      const key = readKeyText(row, prefix.length).text;
      const limiter = this.#newLimiter(key, perKey);
      limiter.restore(value, time);
      if (limiter.isIdle(time.now)) onExpired(row);
      else this.limiters.set(key, limiter);
    });
  }

  /** This is a method of its own, so that the limiter's callback does not retain the row. */
  #newLimiter(key: string, limits: ConcurrencyAndRateLimits): ConcurrencyAndRateLimiter {
    return new ConcurrencyAndRateLimiter(limits, () => this.onOpen(key));
  }
}
