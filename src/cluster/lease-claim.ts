/** A message in the stream of the lease (leader-lease.ts). */
import { epoch } from "../base/ids.ts";
import type { Epoch } from "../base/ids.ts";

/** Of claims that do not say it: earlier versions wrote them. */
const OLD_HOLD_MS = 5_000;

export interface Claim {
  /** Name of the node; "" when the lease was given back. */
  readonly node: string;
  /**
   * The process of that node: one that is started again does not go on with its lease. "" when the
   * lease was given to the node, which has not taken it yet.
   */
  readonly process: string;
  readonly epoch: Epoch;
  readonly holdMs: number;
  /** The id of the database; absent in its first seconds, and in claims of earlier releases. */
  readonly database?: string | undefined;
}

/** A moment by both clocks of the main thread. */
export interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

/** A claim of this process, as its two threads report it to each other. */
export interface Renewal extends Pick<Claim, "process" | "epoch"> {
  readonly sequence: number;
  readonly sent: Moment;
}

/** Renews the lease while the event loop is blocked: see stall-watch.ts. */
export interface StandIn {
  /** To be called with each renewal; with undefined when the lease has ended. */
  beat(held: Renewal | undefined): void;
  /** Its newest renewal since the last call. */
  renewed(): Renewal | undefined;
}

export function claimOf(data: Buffer): Claim {
  const claim = JSON.parse(data.toString()) as Record<keyof Claim, unknown>;
  return {
    node: String(claim.node),
    process: String(claim.process),
    epoch: epoch(Number(claim.epoch)),
    holdMs: Number(claim.holdMs) || OLD_HOLD_MS,
    ...(typeof claim.database === "string" && { database: claim.database }),
  };
}
