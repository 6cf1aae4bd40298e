/**
 * Applies the limits of the sender and the namespace (engine/limits) to HTTP requests. A connection
 * counts towards the connection limit only while it has a request in progress.
 */
import type { FastifyReply, FastifyRequest } from "fastify";
import type { LimitEnforcer, RequestSenderAndTarget } from "../../engine/limits/limits.ts";
import { ConnectionLimitSlot } from "../../engine/limits/connection-limit-slot.ts";
import type { HttpBackend } from "./route.ts";

interface BusyConnection {
  readonly slot: ConnectionLimitSlot;
  requests: number;
}

export interface AdmitRequestOptions {
  readonly limits: LimitEnforcer;
  readonly place: RequestSenderAndTarget;
  /** The size of the body, as far as it is known before the body is read. */
  readonly bodyBytes: number;
}

const connections = new WeakMap<object, BusyConnection>();

/** Counts the request against the rate and connection limits. Throws LIMIT_EXCEEDED. */
export function admitRequest(
  reply: FastifyReply,
  { limits, place, bodyBytes }: AdmitRequestOptions,
): void {
  const { socket, url } = reply.request;
  const amounts = { requests: 1, bytes: url.length + bodyBytes };
  // If the client disconnected during the password check, count the request but not the connection:
  // no close event would follow to lower the connection count again.
  if (socket.destroyed) return limits.admit({ ...place, amounts });
  const connection = connectionOf(socket);
  connection.requests++;
  reply.raw.once("close", () => {
    if (--connection.requests === 0) connection.slot.leave();
  });
  limits.admit({ ...place, amounts, slot: connection.slot });
}

function connectionOf(socket: FastifyRequest["socket"]): BusyConnection {
  const known = connections.get(socket);
  if (known !== undefined) return known;
  const connection = { slot: new ConnectionLimitSlot(), requests: 0 };
  connections.set(socket, connection);
  // Pipelined responses that are still queued get no close event, so listen on the socket too.
  socket.once("close", () => connection.slot.leave());
  return connection;
}

/** Counts published events against the caller's limits. Throws LIMIT_EXCEEDED. */
export function admitEvents({ limits, caller }: HttpBackend, events: number): void {
  if (limits?.isOn !== true || caller === undefined) return;
  limits.admit({ account: caller.account, namespaces: [caller.namespace], amounts: { events } });
}

/**
 * Counts body bytes that were not known when the request was admitted. Returns the number of
 * milliseconds to wait before reading more of the body.
 */
export function chargeBodyBytes({ limits, caller }: HttpBackend, bytes: number): number {
  if (limits?.isOn !== true || caller === undefined) return 0;
  return limits.charge({ account: caller.account, namespaces: [caller.namespace] }, { bytes });
}
