/** Adds to a call's metadata what depends on the caller's async context. */
import type { Metadata } from "@grpc/grpc-js";
import { isInReservingTransaction } from "../engine/library/transaction-limiter.ts";
import { priorityLaneHeader } from "../protocols/grpc/services/connection-gates.ts";
import { withTraceContext } from "./traced-calls.ts";

export function callMetadata(metadata: Metadata): Metadata {
  const traced = withTraceContext(metadata);
  if (!isInReservingTransaction()) return traced;
  const marked = traced.clone();
  marked.set(priorityLaneHeader, "1");
  return marked;
}
