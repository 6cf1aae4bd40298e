/**
 * The format of a claim: a NATS message that acquires, renews or releases the leader lease
 * (leader-lease.ts).
 */
import { epoch } from "../base/ids.ts";
import type { Epoch } from "../base/ids.ts";

/**
 * The lease duration assumed for lease records from older CronosDB releases, which do not state
 * one.
 */
const OLD_HOLD_MS = 5_000;

export interface LeaseClaim {
  /** The name of the node, or "" if the lease was released without a successor. */
  readonly node: string;
  /**
   * A random id of the node's process, so that a restarted node does not inherit the lease. It is
   * "" if the lease was handed to the node and not taken yet.
   */
  readonly process: string;
  readonly epoch: Epoch;
  readonly holdMs: number;
  /**
   * The id of the database. It is absent in a new database's first seconds and in lease records
   * from older CronosDB releases.
   */
  readonly database?: string | undefined;
}

/** A point in time according to the main thread's monotonic clock and the wall clock. */
export interface ClockReading {
  readonly monotonic: number;
  readonly wall: number;
}

/**
 * Identifies a lease record that this process wrote. The main thread and the lease renewal thread
 * exchange these.
 */
export interface LeaseRenewal extends Pick<LeaseClaim, "process" | "epoch"> {
  readonly sequence: number;
  readonly sent: ClockReading;
}

/** Renews the lease while the event loop is blocked: see stall-watchdog.ts. */
export interface BackgroundLeaseRenewer {
  /**
   * Signals that the main thread is running. Call it at each renewal, and with undefined when the
   * lease ends.
   */
  beat(held: LeaseRenewal | undefined): void;
  /**
   * Returns the newest lease renewal that the background thread has made since the last call, if
   * any.
   */
  renewed(): LeaseRenewal | undefined;
}

export function decodeLeaseClaim(data: Buffer): LeaseClaim {
  const claim = JSON.parse(data.toString()) as Record<keyof LeaseClaim, unknown>;
  return {
    node: String(claim.node),
    process: String(claim.process),
    epoch: epoch(Number(claim.epoch)),
    holdMs: Number(claim.holdMs) || OLD_HOLD_MS,
    ...(typeof claim.database === "string" && { database: claim.database }),
  };
}
