/**
 * The times that decide whether a worker keeps its events in progress when it loses its server.
 *
 * A closed connection is noticed at once. A node that freezes or is cut off closes nothing, and
 * its clients notice only when a ping is not answered. The other nodes notice much sooner, so they
 * must wait for the clients:
 *
 *   ping interval + ping timeout + 5 s to reconnect <= SILENT_NODE_RECONNECT_TIMEOUT_MS
 *
 * That must also hold for the clients of earlier releases, and for the Python client's socket timeout.
 */

/** The idle time after which a client sends a ping, by the number of addresses that it has. */
export const CLIENT_PING_INTERVAL_MS = { oneAddress: 20_000, severalAddresses: 5_000 } as const;
/** A shorter timeout would drop the connections to a server that is only busy, as with a script. */
export const CLIENT_PING_TIMEOUT_MS = 10_000;

/** The time that a disconnected consumer has to reconnect before its events fail. */
export const CONSUMER_RECONNECT_TIMEOUT_MS = 10_000;
/** The time that consumers have to reconnect, counted from the last heartbeat of a silent node. */
export const SILENT_NODE_RECONNECT_TIMEOUT_MS = 35_000;

/**
 * Returns the time that a consumer has to reconnect, from now. `nodeSilentMs` is the time since a
 * node of the cluster went silent, if one has. Any consumer may have been connected to that node.
 */
export function reconnectTimeoutMs(nodeSilentMs = Number.POSITIVE_INFINITY): number {
  // Timers take whole milliseconds, and the monotonic clock has fractions.
  const remainingMs = Math.ceil(SILENT_NODE_RECONNECT_TIMEOUT_MS - nodeSilentMs);
  return Math.max(CONSUMER_RECONNECT_TIMEOUT_MS, remainingMs);
}
