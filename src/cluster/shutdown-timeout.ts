/**
 * Limits the shutdown time when the NATS servers do not respond. A stopping node makes several
 * requests in sequence: it finds a successor, resolves uncertain appends, releases the lease and
 * reads the end of the log. Their timeouts would add up to more than a service manager allows (10 s
 * in Docker).
 */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep, awaitWithTimeout } from "../ports/sleep.ts";

/**
 * The number of consecutive unanswered probes after which a stopping node gives up on the NATS
 * servers. Probes are counted instead of time, so that a stall of this process counts as only one
 * failure.
 */
const UNANSWERED_MAX = 3;
const PAUSE_MS = 200;

export interface ShutdownTimeoutOptions {
  readonly clock: Clock;
  readonly leases: Pick<ShardStream, "state">;
  readonly timeoutMs: number;
  /** Called at most once. It must make all pending and future requests fail. */
  readonly giveUp: () => void;
}

export class ShutdownTimeout {
  readonly #options: ShutdownTimeoutOptions;
  #state: "idle" | "watching" | "ended" = "idle";

  constructor(options: ShutdownTimeoutOptions) {
    this.#options = options;
  }

  /** Starts probing the servers. Further calls have no effect. */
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
      // Wait a full timeout after a failed probe too. During an election the NATS servers reject
      // requests at once, which would otherwise use up all attempts immediately.
      const answer = leases.state().catch(() => sleep(clock, timeoutMs));
      const isAnswered = (await awaitWithTimeout(clock, timeoutMs, answer)) !== undefined;
      unanswered = isAnswered ? 0 : unanswered + 1;
      if (isAnswered) await sleep(clock, PAUSE_MS);
    }
  }
}
