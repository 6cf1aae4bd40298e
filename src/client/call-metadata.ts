/** Adds to a call's metadata what depends on the caller's async context. */
import type { Metadata } from "@grpc/grpc-js";
import { currentLane } from "../engine/common/handler-lane.ts";
import { isInReservingTransaction } from "../engine/library/transaction-limiter.ts";
import { laneHeader, priorityLaneHeader } from "../protocols/grpc/services/connection-gates.ts";
import { withTraceContext } from "./traced-calls.ts";

/** The lane of all code outside of handlers. It has no header. */
const MAIN_LANE = -1;
/** A lane in which nothing waits, because its calls never hold a gate. */
const FREE_LANE = 0;

export function laneOfCaller(): number {
  return currentLane()?.id ?? MAIN_LANE;
}

/**
 * Returns the lane for a call that never holds a gate, and may share a batch or a stream with other
 * callers. Returns undefined if it must follow the unanswered calls of its handler.
 */
export function sharedLaneOfCaller(): number | undefined {
  const lane = currentLane();
  if (lane === undefined) return MAIN_LANE;
  return lane.hasRemoteCalls ? undefined : FREE_LANE;
}

export function withLane(metadata: Metadata, lane: number): Metadata {
  return lane === MAIN_LANE ? metadata : withHeader(metadata, laneHeader, String(lane));
}

export function callMetadata(metadata: Metadata, lane = laneOfCaller()): Metadata {
  const own = withLane(withTraceContext(metadata), lane);
  return isInReservingTransaction() ? withHeader(own, priorityLaneHeader, "1") : own;
}

export function withHeader(metadata: Metadata, name: string, value: string): Metadata {
  const marked = metadata.clone();
  marked.set(name, value);
  return marked;
}
