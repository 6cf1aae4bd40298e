/**
 * Counts writes and queries by user and address, only while a request to /debug/requests is in
 * progress.
 */
import type { Clock } from "../../../ports/clock.ts";

export interface RequestCounts {
  writes: number;
  queries: number;
}

/** The request counts of each sender, in the order of the senders' first requests. */
type Profile = Map<string, RequestCounts>;

export class ClientRequestCounter {
  readonly #clock: Clock;
  readonly #profiles = new Set<Profile>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  count(kind: keyof RequestCounts, sender: string): void {
    for (const profile of this.#profiles) {
      let counts = profile.get(sender);
      if (counts === undefined) profile.set(sender, (counts = { writes: 0, queries: 0 }));
      counts[kind]++;
    }
  }

  /**
   * Counts requests for `ms` milliseconds, or until the signal is aborted, and returns the counts.
   */
  async watch(ms: number, signal: AbortSignal): Promise<ReadonlyMap<string, RequestCounts>> {
    const profile: Profile = new Map();
    this.#profiles.add(profile);
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(ms, resolve);
      signal.addEventListener("abort", () => {
        timer.cancel();
        resolve();
      });
    });
    this.#profiles.delete(profile);
    return profile;
  }
}
