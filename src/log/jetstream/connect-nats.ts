/** The settings that the log needs of its connection to NATS. */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import type { PeerCertificate } from "node:tls";
import { connect, jwtAuthenticator, nkeyAuthenticator } from "@nats-io/transport-node";
import type { ConnectionOptions, NatsConnection } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { inboxPrefixOf, prefixOf } from "./cluster-name.ts";
import type { InCluster } from "./cluster-name.ts";
import { hostAndPort, readNatsAddress, shownAddress } from "./nats-address.ts";
import { REQUEST_MS } from "./shard-stream.ts";

/** A handshake has so many times the timeout: a server that hangs must not delay the next one. */
const HANDSHAKE_TIMEOUTS = 2;

/**
 * Paths of PEM files. They are read for each connection, so a certificate can be replaced while the
 * process runs.
 */
export interface NatsTls {
  /** The authorities that the servers' certificates are signed by; absent: those of the system. */
  readonly ca?: string | undefined;
  /** The certificate that this client shows, and its key. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The servers have `handshake_first`: they send nothing before the TLS handshake. */
  readonly isFirst?: boolean | undefined;
}

/** The secret key of a NATS user. */
export interface NatsCredentials {
  readonly seed: string;
  /** From a creds file; absent: the servers know the public key. */
  readonly jwt?: string | undefined;
}

/** Which server the next attempt to connect uses, as "host:port". Each attempt clears it. */
export interface ServerPreference {
  next: string | undefined;
}

export interface NatsOptions extends InCluster {
  readonly tls?: NatsTls | undefined;
  /** Called for each connection, so that they can be renewed. It must not throw. */
  readonly credentials?: (() => NatsCredentials) | undefined;
  /** Of a request. Default: REQUEST_MS. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Connects to a NATS cluster. `servers` are addresses of any of its servers, `host:port`,
 * `nats://user:password@host:port` or `nats://token@host:port`; the others are learnt. One login is
 * for all of them. With `tls`, or when one of them begins with tls://, no server is spoken to
 * without encryption.
 * The connection heals itself for as long as it is not closed: appends wait for it, so it must
 * never give up on its own. One connection can serve many shards.
 */
export async function connectNats(
  servers: readonly string[],
  options: NatsOptions = {},
  preference?: ServerPreference,
): Promise<NatsConnection> {
  await reachOne(servers, options);
  const access = accessOf(servers, options, preference);
  const connection = await connect({
    ...access,
    maxReconnectAttempts: -1,
    // By default the client gives up when its login is refused twice, as during a change of users.
    ignoreAuthErrorAbort: true,
    reconnectTimeWait: 250,
    // An unreachable server is detected after 2 of these.
    pingInterval: 3_000,
    maxPingOut: 2,
  });
  restoreServers(connection, access.servers);
  return connection;
}

/** The client forgets each server that it fails to reach before its first connection. */
function restoreServers(connection: NatsConnection, servers: readonly string[]): void {
  const known = connection.getServers().map(({ listen }) => listen);
  const forgotten = servers.filter((server) => !known.includes(hostAndPort(server)));
  if (forgotten.length > 0) connection.setServers([...known, ...forgotten]);
}

/**
 * Rejects with what is wrong at all servers. A connection that never gives up would not say so: a
 * server that wants another certificate only ends it, again and again.
 */
async function reachOne(servers: readonly string[], options: NatsOptions): Promise<void> {
  const attempts = servers.map(async (server) => {
    await (await connectNatsServer([server, ...servers], options)).close();
  });
  try {
    await Promise.any(attempts);
  } catch (error) {
    const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    const problems = new Set(errors.map((each) => (isError(each) ? each.message : String(each))));
    throw new Error([...problems].join("; "), { cause: error });
  }
}

/** Connects to the first of the servers and no other, to ask it something. */
export function connectNatsServer(
  servers: readonly [string, ...string[]],
  options: NatsOptions,
): Promise<NatsConnection> {
  const access = accessOf(servers, options);
  const one = { servers: access.servers.slice(0, 1), ignoreClusterUpdates: true };
  return connect({ ...access, ...one, reconnect: false });
}

function accessOf(servers: readonly string[], options: NatsOptions, preference?: ServerPreference) {
  const { tls, credentials, timeoutMs = REQUEST_MS } = options;
  const addresses = servers.map((server) => readNatsAddress(server));
  const named = addresses.find((address) => address?.user);
  const token = addresses.find((address) => address?.token)?.token;
  const isTls = tls !== undefined || addresses.some((address) => address?.isTls);
  let host = "";
  const reconnectToServer: ConnectionOptions["reconnectToServer"] = (pool) => {
    const preferred = pool.find(({ listen }) => listen === preference?.next);
    if (preference !== undefined) preference.next = undefined;
    host = (preferred ?? pool[0])?.hostname ?? "";
    return preferred ?? null;
  };
  return {
    reconnectToServer,
    servers: servers.map((server, at) => addresses[at]?.place ?? shownAddress(server)),
    ...(named === undefined ? {} : { user: named.user, pass: named.password }),
    ...(token === undefined ? {} : { token }),
    ...(credentials === undefined ? {} : { authenticator: authenticatorOf(credentials) }),
    ...(isTls ? { tls: tlsOptions(() => host, tls) } : {}),
    name: prefixOf(options),
    inboxPrefix: inboxPrefixOf(options),
    timeout: HANDSHAKE_TIMEOUTS * timeoutMs,
    // A stack trace for each request costs more than the request.
    noAsyncTraces: true,
  };
}

function authenticatorOf(credentials: () => NatsCredentials) {
  return (nonce?: string) => {
    const { seed, jwt } = credentials();
    const bytes = Buffer.from(seed);
    return (jwt === undefined ? nkeyAuthenticator(bytes) : jwtAuthenticator(jwt, bytes))(nonce);
  };
}

/**
 * The client does not tell TLS which IP address it connects to, so Node would compare the
 * certificate with "localhost". The client's hook for choosing a server shows the address.
 */
function tlsOptions(chosenHost: () => string, tls: NatsTls = {}) {
  const checkIdentity = (name: string, certificate: PeerCertificate): Error | undefined => {
    const problem = checkServerIdentity(name, certificate);
    const host = chosenHost();
    // The name still counts: servers that were learnt by address have that of a configured one,
    // and earlier releases accepted only "localhost" for an address.
    if (problem === undefined || isIP(host) === 0) return problem;
    if (new X509Certificate(certificate.raw).checkIP(host) !== undefined) return undefined;
    const names = certificate.subjectaltname ?? "no address";
    return new Error(`the certificate of ${host} is not for this address, but for ${names}`);
  };
  // The client passes on to Node what it does not know itself.
  const passed = { checkServerIdentity: checkIdentity, handshakeFirst: tls.isFirst === true };
  return { ...fileOptions(tls), ...passed };
}

function fileOptions({ ca, cert, key }: NatsTls) {
  return {
    ...(ca === undefined ? {} : { caFile: ca }),
    ...(cert === undefined ? {} : { certFile: cert }),
    ...(key === undefined ? {} : { keyFile: key }),
  };
}
