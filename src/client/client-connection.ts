/**
 * Sets up a client's connection: the gRPC channel options, the credentials and the direct routes to
 * shards. rpc-client.ts makes the calls.
 */
import { Client, Metadata } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { CLIENT_PING_INTERVAL_MS, CLIENT_PING_TIMEOUT_MS } from "../base/reconnect-times.ts";
import type { ShardLookupTarget, ShardLocations } from "../engine/parts/shard-locations.ts";
import type { Clock } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RealRandom } from "../ports/real-random.ts";
import { decodeDataValue, encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import { errorFromStatus, toServiceError } from "../protocols/grpc/messages/grpc-status.ts";
import { findRpcMethod } from "../protocols/grpc/messages/proto-file.ts";
import type { Credentials } from "./credentials.ts";
import { multiplexingChannelOf, MultiplexingChannel } from "./multiplexing-channel.ts";
import type { ClientCallMultiplexer } from "./client-call-multiplexer.ts";
import { DirectShardRouter } from "./direct-shard-router.ts";
import { InFlightCallTracker } from "./in-flight-call-tracker.ts";
import { createChannelTls, explainTlsFailure } from "./tls-credentials.ts";
import type { ConnectTls } from "./connect-tls.ts";
import { parseServerAddresses } from "./server-addresses.ts";
import { FailoverChannel } from "./failover-channel.ts";
import type { Dial } from "./local-link.ts";
import { attemptUnaryCall } from "./unary-call.ts";

/** The maximum number of bytes in flight on a stream before the server must wait. */
const receiveWindowBytes = 8 * 1024 * 1024;

/**
 * The delay between connection attempts. It lets a worker resume about a second after a restart.
 */
const reconnectMsMin = 100;
const reconnectMsMax = 500;

/** The timeout of the probe call that finds out why connecting failed. */
const faultMsMax = 1_000;

const clientIdBytes = 12;

/** The default time for which calls are retried while no server responds. */
const retryMsDefault = 30_000;

export interface ClientConnectionOptions extends Credentials {
  readonly tls?: boolean | ConnectTls;
  readonly retryMs?: number;
  readonly direct?: boolean;
  /** Connects to the owner of a shared directory. The address is then only a name for messages. */
  readonly dial?: Dial;
}

/** The state that all calls of one client share, in every namespace. */
export interface ClientConnection {
  /** A random id, which keeps the call sequences of different clients apart on a server. */
  readonly clientId: string;
  readonly channel: FailoverChannel;
  /** The direct routes to shards, or undefined if direct routing is disabled. */
  readonly routes: DirectShardRouter | undefined;
  readonly clock: Clock;
  readonly retryMs: number;
  readonly publishRetryMs: number;
  /**
   * The open exchanges (streams that each carry many calls), including those to servers that the
   * client no longer uses.
   */
  readonly exchanges: ReadonlySet<ClientCallMultiplexer>;
  readonly pending: InFlightCallTracker;
  readonly waits: Set<AbortController>;
}

/** Starts to connect to a server, or to one of several. `metadata` has the credentials. */
export function openClientConnection(
  given: string | readonly string[],
  options: ClientConnectionOptions,
): { connection: ClientConnection; metadata: Metadata } {
  const { dial } = options;
  const addresses = dial ? [String(given)] : parseServerAddresses(given);
  const isOne = addresses.length === 1;
  const { tls = false, retryMs = isOne ? 0 : retryMsDefault } = options;
  // Publishes are retried even with one address, so that a server restart does not lose jobs.
  const publishRetryMs = options.retryMs ?? retryMsDefault;
  const exchanges = new Set<ClientCallMultiplexer>();
  const secured = new Map(addresses.map((address) => [address, createChannelTls(address, tls)]));
  const clock = new RealClock();
  const clientId = Buffer.from(new RealRandom().bytes(clientIdBytes)).toString("base64url");
  const grpcOnly = new Set<string>();
  const everyMs = CLIENT_PING_INTERVAL_MS[isOne ? "oneAddress" : "severalAddresses"];
  const keepalive = { everyMs, timeoutMs: CLIENT_PING_TIMEOUT_MS };
  const open = (address: string): Client => {
    const security = secured.get(address) ?? createChannelTls(address, tls);
    const { credentials, servername, socket } = security;
    const settings = {
      "grpc.max_receive_message_length": -1,
      "grpc.max_send_message_length": -1,
      "grpc.keepalive_time_ms": everyMs,
      "grpc.keepalive_timeout_ms": CLIENT_PING_TIMEOUT_MS,
      // With several addresses, ping idle connections too. Otherwise the first call after a
      // failover might go to the failed node.
      "grpc.keepalive_permit_without_calls": isOne ? 0 : 1,
      "grpc.initial_reconnect_backoff_ms": reconnectMsMin,
      "grpc.max_reconnect_backoff_ms": reconnectMsMax,
      "grpc.enable_channelz": 0,
      // Give each channel its own TCP connection. A sharded server hands connections to its
      // processes in turn, so a shared connection could reach only one process.
      "grpc.use_local_subchannel_pool": 1,
      "grpc-node.flow_control_window": receiveWindowBytes,
      ...(servername === undefined ? {} : { "grpc.ssl_target_name_override": servername }),
    };
    const parts = { credentials, settings, clock, exchanges, grpcOnly, keepalive, tls: socket };
    const channelOverride = new MultiplexingChannel(address, { ...parts, dial });
    return new Client(address, credentials, { channelOverride });
  };
  const channel = new FailoverChannel({ addresses, open, clock, random: new RealRandom() });
  const pending = new InFlightCallTracker();
  const waits = new Set<AbortController>();
  const parts = { channel, clock, retryMs, publishRetryMs, exchanges, pending, waits };
  const metadata = authorization(options);
  const routing = { clock, addresses, open, home: () => channel.client };
  const locate = locatorOver(channel, metadata);
  const routes =
    options.direct === false ? undefined : new DirectShardRouter({ ...routing, locate });
  return { connection: { clientId, ...parts, routes }, metadata };
}

/** Resolves once connected. Rejects with UNAVAILABLE if there is no connection by `deadline`. */
export async function waitUntilConnected(
  connection: ClientConnection,
  deadline: number,
  tls: boolean | ConnectTls,
): Promise<void> {
  const { channel } = connection;
  const cause = await channel.ready(deadline);
  if (cause === undefined) {
    if (multiplexingChannelOf(channel.current).isGreetedByShard) await connection.routes?.start();
    return;
  }
  const other = "use the gRPC port, 9000 by default";
  const fault = tls === false ? undefined : explainTlsFailure(await lastFault(connection), tls);
  const reason = fault ?? `no server answers there; ${other}`;
  const where = fault === undefined ? channel.addresses.join(", ") : channel.address;
  throw new CronosError("UNAVAILABLE", `Connect to ${where}: ${reason}`, { cause });
}

/**
 * Makes a dummy call to find out why connecting failed, because gRPC reports that only to calls.
 */
function lastFault({ channel, clock }: ClientConnection): Promise<string> {
  return new Promise((resolve) => {
    const options = { deadline: clock.now() + faultMsMax };
    const none = (): Buffer => Buffer.alloc(0);
    const { client } = channel;
    client.makeUnaryRequest("/", none, none, {}, new Metadata(), options, (failure) => {
      resolve(failure?.details ?? "");
    });
  });
}

function locatorOver(channel: FailoverChannel, metadata: Metadata) {
  return async (wanted: readonly ShardLookupTarget[], signal: AbortSignal, client: Client) => {
    const method = findRpcMethod("DataService", "Locate");
    const request = { arguments: wanted.map(encodeDataValue) };
    const outcome = await attemptUnaryCall(multiplexingChannelOf(client), {
      method,
      request,
      metadata,
      signal,
    });
    if ("answer" in outcome) return decodeDataValue(outcome.answer) as ShardLocations | undefined;
    // Report the failure to the channel so that it can fail over. This may be the only call on the
    // main connection.
    channel.recordStatus(client, outcome.failure.code);
    throw errorFromStatus(toServiceError(outcome.failure));
  };
}

function authorization({ username = "default", password }: Credentials): Metadata {
  const metadata = new Metadata();
  if (password === undefined) return metadata;
  const pair = Buffer.from(`${username}:${password}`).toString("base64");
  metadata.set("authorization", `Basic ${pair}`);
  return metadata;
}
