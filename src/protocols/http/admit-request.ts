/**
 * HTTP requests and the limits of their sender and namespace (engine/limits). A connection counts
 * while it has a request in progress.
 */
import type { FastifyReply, FastifyRequest } from "fastify";
import type { Limits, RequestPlace } from "../../engine/limits/limits.ts";
import { ConnectionSlot } from "../../engine/limits/connection-slot.ts";
import type { HttpBackend } from "./route.ts";

interface BusyConnection {
  readonly slot: ConnectionSlot;
  requests: number;
}

export interface Admission {
  readonly limits: Limits;
  readonly place: RequestPlace;
  /** As far as they are known. */
  readonly bodyBytes: number;
}

const connections = new WeakMap<object, BusyConnection>();

/** Throws LIMIT_EXCEEDED. */
export function admitRequest(reply: FastifyReply, { limits, place, bodyBytes }: Admission): void {
  const { socket, url } = reply.request;
  const amounts = { requests: 1, bytes: url.length + bodyBytes };
  // The client may have gone while its password was checked: nothing would free its slot.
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
  const connection = { slot: new ConnectionSlot(), requests: 0 };
  connections.set(socket, connection);
  // Responses that wait behind another one hear nothing of the end.
  socket.once("close", () => connection.slot.leave());
  return connection;
}

/** For routes that publish. Throws LIMIT_EXCEEDED. */
export function admitEvents({ limits, caller }: HttpBackend, events: number): void {
  if (limits?.isOn !== true || caller === undefined) return;
  limits.admit({ account: caller.account, namespaces: [caller.namespace], amounts: { events } });
}

/**
 * Counts bytes of a body that were not known when it was admitted. Returns how many ms to wait
 * before more of it is read.
 */
export function chargeBytes({ limits, caller }: HttpBackend, bytes: number): number {
  if (limits?.isOn !== true || caller === undefined) return 0;
  return limits.charge({ account: caller.account, namespaces: [caller.namespace] }, { bytes });
}
