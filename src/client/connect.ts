/**
 * Implements connect(), which returns a database object for a CronosDB server. The object works
 * like the result of open(), except that transaction functions run in the client and therefore must
 * await each operation.
 */
import {
  amountShape,
  checkShape,
  objectWithFields,
  booleanOrNullShape,
  comparableNumberShape,
  objectShape,
  optional,
  textShape,
} from "../engine/common/shape.ts";
import { RealClock } from "../ports/real-clock.ts";
import type { Clock } from "../ports/clock.ts";
import type { Credentials } from "./credentials.ts";
import { RpcClient } from "./rpc-client.ts";
import { tlsOptionShape } from "./tls-credentials.ts";
import type { ConnectTls } from "./connect-tls.ts";
import { createRemoteDatabase } from "./remote-database.ts";
import type { RemoteDatabase } from "./remote-database-api.ts";

export type { RemoteDatabase, RemoteTransactions } from "./remote-database-api.ts";

const connectTimeoutMsDefault = 5_000;
/** The default timeout with several addresses is longer, because a failover may be in progress. */
const clusterConnectTimeoutMsDefault = 30_000;

/** How connect() reaches a server, and with which credentials. */
export interface ConnectOptions extends Credentials {
  /**
   * Timeout of the first connection. Later the client reconnects automatically. Default 5000, or
   * 30,000 with several addresses.
   */
  readonly timeoutMs?: number;
  /**
   * How long calls are retried while no server responds. Only safe calls are retried: calls that
   * were not executed, reads, and publishing. Default 30,000; with a single address the default
   * applies only to publishing, and other calls fail immediately. The time counts from the loss of
   * the connection. A silent connection is dropped within 30 s, and a connection attempt times out
   * after 10 s.
   */
  readonly retryMs?: number;
  /**
   * Whether a busy client opens further connections to a server with several shards, and sends
   * calls straight to the shards that own their data. Default true.
   */
  readonly direct?: boolean;
  /** Whether to use TLS, and how. Default false. */
  readonly tls?: boolean | ConnectTls;
  /** The clock for timeouts and retries. Default: the system clock. */
  readonly clock?: Clock;
}

const connectOptions = objectWithFields<ConnectOptions>({
  timeoutMs: optional(amountShape),
  // A negative time has always meant no retries, which suits the rest of a deadline that has passed.
  retryMs: optional(comparableNumberShape),
  direct: optional(booleanOrNullShape),
  clock: optional(objectShape),
  tls: optional(tlsOptionShape),
  username: optional(textShape),
  password: optional(textShape),
});

/**
 * Connects to "host:port", or to one of several servers: ["a:9000", "b:9000"] or "a:9000,b:9000".
 * Rejects with UNAVAILABLE if no server responds in time.
 */
export async function connect(
  address: string | readonly string[],
  options: ConnectOptions = {},
): Promise<RemoteDatabase> {
  checkShape(connectOptions, options, "connect() options");
  const calls = RpcClient.to(address, options);
  const timeoutMsDefault = calls.hasSeveralAddresses
    ? clusterConnectTimeoutMsDefault
    : connectTimeoutMsDefault;
  const { timeoutMs = timeoutMsDefault, clock = new RealClock(), tls = false } = options;
  try {
    await calls.ready(clock.now() + timeoutMs, tls);
  } catch (error) {
    calls.close();
    throw error;
  }
  return createRemoteDatabase(calls, clock, (message) => process.emitWarning(message, "CronosDB"));
}
