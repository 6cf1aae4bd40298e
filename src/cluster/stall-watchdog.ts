/**
 * Renews a leader's lease from another thread while the main event loop is blocked, for example by
 * a large transaction or by opening the database. Such work would otherwise depose a healthy
 * leader. The main thread signals that it is running by calling beat().
 *
 *   main thread   beat  beat  beat ─────── blocked ───────── beat  beat
 *   this thread                       renew  renew  renew
 *
 * Repeating the newest claim extends the lease, whichever thread writes it. A process that is
 * frozen, waits for a hung disk or loops for ever still loses the lease.
 */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import { decodeLeaseClaim } from "./lease-claim.ts";
import type { LeaseRenewal } from "./lease-claim.ts";

/**
 * The main thread counts as blocked after this long without a call of beat(), which normally comes
 * every 400 ms.
 */
const BLOCKED_MS = 700;
const RENEW_MS = 400;
export const STALLED_LEASE_RENEWAL_MS_MAX = 30_000;
/**
 * Below this processor usage, the process counts as hung rather than busy, and the lease is not
 * renewed.
 */
const BUSY_SHARE_MIN = 0.05;

/** The renewal thread's own connection to NATS. */
export interface LeaseRenewerConnection {
  readonly leases: ShardStream;
  /** Repeats the node's last heartbeat, so that the other nodes do not consider it down. */
  repeatHeartbeat(): void;
  close(): Promise<void>;
}

export interface StallWatchdogDependencies {
  readonly clock: Clock;
  /** Returns the processor time that the whole process has used. */
  readonly processorMs: () => number;
  readonly connect: () => Promise<LeaseRenewerConnection>;
  readonly onRenewed: (renewal: LeaseRenewal) => void;
}

export class StallWatchdog {
  readonly #deps: StallWatchdogDependencies;
  #beat: Beat | undefined;
  /** When beat() or busy() was last called. */
  #aliveAt = 0;
  #timer: Timer | undefined;

  constructor(deps: StallWatchdogDependencies) {
    this.#deps = deps;
  }

  /**
   * Records that the main thread is running. `held` identifies its newest lease record, and is
   * undefined if it holds no lease.
   */
  beat(held: LeaseRenewal | undefined): void {
    const { clock, processorMs } = this.#deps;
    this.#timer?.cancel();
    const beat = held && { held, at: clock.monotonic(), processorMs: processorMs() };
    this.#beat = beat;
    this.#aliveAt = clock.monotonic();
    if (beat === undefined) return;
    // Start renewing the lease unless beat() is called again in time. Connection errors are
    // ignored: the lease then expires, and the main thread reports that.
    this.#timer = clock.after(
      BLOCKED_MS,
      () => void this.#renewWhileBlocked(beat).catch(() => undefined),
    );
  }

  /** Records that the main thread is blocked by work that has its own limit (busy-signal.ts). */
  busy(): void {
    this.#aliveAt = this.#deps.clock.monotonic();
  }

  async #renewWhileBlocked(beat: Beat): Promise<void> {
    const { clock, processorMs, connect } = this.#deps;
    let connection: LeaseRenewerConnection | undefined;
    let last = beat;
    try {
      while (
        this.#beat === beat &&
        clock.monotonic() - this.#aliveAt < STALLED_LEASE_RENEWAL_MS_MAX
      ) {
        const now = { ...beat, at: clock.monotonic(), processorMs: processorMs() };
        if (now.processorMs - last.processorMs >= BUSY_SHARE_MIN * (now.at - last.at)) {
          connection ??= await connect();
          await this.#renew(connection, beat).catch(() => undefined);
        }
        // Read the processor time again, so that this thread's own work on the renewal does not
        // make a hung main thread look busy.
        last = { ...now, processorMs: processorMs() };
        await sleep(clock, Math.max(RENEW_MS / 2, now.at + RENEW_MS - clock.monotonic()));
      }
    } finally {
      await connection?.close();
    }
  }

  async #renew(connection: LeaseRenewerConnection, beat: Beat): Promise<void> {
    const { clock, onRenewed } = this.#deps;
    const { leases } = connection;
    const { held } = beat;
    const { lastSequence } = await leases.state();
    const newest = lastSequence < held.sequence ? null : await leases.get(lastSequence, "leader");
    if (newest === null || this.#beat !== beat) return;
    const { process, epoch } = decodeLeaseClaim(newest.data);
    if (process !== held.process || epoch !== held.epoch) return;
    // Compute the renewal's send time as the main thread's last clock reading plus the time since
    // that reading arrived, because the threads' clocks cannot be compared. The result is slightly
    // early, which is safe: the lease only ends sooner.
    const passedMs = clock.monotonic() - beat.at;
    const sent = { monotonic: held.sent.monotonic + passedMs, wall: held.sent.wall + passedMs };
    const sequence = lastSequence + 1;
    connection.repeatHeartbeat();
    const { kind } = await leases.publish(sequence, 0, newest.data);
    if (kind === "stored") onRenewed({ process, epoch, sequence, sent });
  }
}

interface Beat {
  readonly held: LeaseRenewal;
  /** The time at which the main thread's signal arrived, by this thread's monotonic clock. */
  readonly at: number;
  readonly processorMs: number;
}
