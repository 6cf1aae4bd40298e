/**
 * A node that stops asks the NATS servers several things in turn: for a successor, about appends in
 * doubt, to take the lease back, where the log ends. Without answers their timeouts add up to more
 * than a service manager allows (10 s in Docker). This is one limit for all of them.
 */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep, within } from "../ports/sleep.ts";

/** Unanswered requests in a row. They are counted, so that a stall of this process is only one. */
const UNANSWERED_MAX = 3;
const PAUSE_MS = 200;

export interface StopPatienceOptions {
  readonly clock: Clock;
  readonly leases: Pick<ShardStream, "state">;
  readonly timeoutMs: number;
  /** Called once: is to make all requests fail. */
  readonly giveUp: () => void;
}

export class StopPatience {
  readonly #options: StopPatienceOptions;
  #state: "idle" | "watching" | "ended" = "idle";

  constructor(options: StopPatienceOptions) {
    this.#options = options;
  }

  /** Further calls have no effect. */
  begin(): void {
    if (this.#state !== "idle") return;
    this.#state = "watching";
    void this.#watch();
  }

  end(): void {
    this.#state = "ended";
  }

  async #watch(): Promise<void> {
    const { clock, leases, timeoutMs, giveUp } = this.#options;
    for (let unanswered = 0; this.#state === "watching";) {
      if (unanswered === UNANSWERED_MAX) return giveUp();
      // Servers that elect refuse at once, and get the same time.
      const answer = leases.state().catch(() => sleep(clock, timeoutMs));
      const isAnswered = (await within(clock, timeoutMs, answer)) !== undefined;
      unanswered = isAnswered ? 0 : unanswered + 1;
      if (isAnswered) await sleep(clock, PAUSE_MS);
    }
  }
}
