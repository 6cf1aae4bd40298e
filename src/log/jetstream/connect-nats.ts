/**
 * Opens NATS connections with the reconnect, TLS and authentication settings that the log needs.
 */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import type { PeerCertificate } from "node:tls";
import { connect, jwtAuthenticator, nkeyAuthenticator } from "@nats-io/transport-node";
import type { ConnectionOptions, NatsConnection } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { inboxPrefixOf, clusterPrefixOf } from "./cluster-name.ts";
import type { ClusterNameOptions } from "./cluster-name.ts";
import { natsHostAndPort, parseNatsAddress, redactNatsAddress } from "./nats-address.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "./shard-stream.ts";

/**
 * The handshake timeout, as a multiple of the request timeout. It is short so that a hung server is
 * soon skipped.
 */
const HANDSHAKE_TIMEOUTS = 2;

/**
 * Paths of PEM files. They are read for each connection, so a certificate can be replaced while the
 * process runs.
 */
export interface NatsTlsOptions {
  /** The certificate authorities for verifying the servers. Default: the system's authorities. */
  readonly ca?: string | undefined;
  /** The client certificate. `key` is its private key. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** Whether the servers use `handshake_first`, and so send nothing before the TLS handshake. */
  readonly isFirst?: boolean | undefined;
}

/** The secret key of a NATS user. */
export interface NatsCredentials {
  readonly seed: string;
  /**
   * The user JWT from a creds file. It is omitted if the servers are configured with the public
   * key.
   */
  readonly jwt?: string | undefined;
}

/** The "host:port" of the server to try on the next connection attempt. Each attempt clears it. */
export interface PreferredNatsServer {
  next: string | undefined;
}

export interface NatsOptions extends ClusterNameOptions {
  readonly tls?: NatsTlsOptions | undefined;
  /**
   * Returns the credentials. It is called for each connection to allow rotation, and must not
   * throw.
   */
  readonly credentials?: (() => NatsCredentials) | undefined;
  /** The request timeout. Default: NATS_REQUEST_TIMEOUT_MS. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Connects to a NATS cluster. `servers` lists some of its servers as `host:port`,
 * `nats://user:password@host:port` or `nats://token@host:port`; the rest are discovered. The same
 * login is used for all servers. With `tls`, or if any address begins with tls://, all connections
 * are encrypted. The client reconnects indefinitely until it is closed, because appends wait for
 * it. One connection can serve many shards.
 */
export async function connectNatsCluster(
  servers: readonly string[],
  options: NatsOptions = {},
  preference?: PreferredNatsServer,
): Promise<NatsConnection> {
  await checkAnyServerReachable(servers, options);
  const access = connectionOptionsOf(servers, options, preference);
  const connection = await connect({
    ...access,
    maxReconnectAttempts: -1,
    // Keep reconnecting after refused logins, as during a change of users. By default the client
    // gives up after two.
    ignoreAuthErrorAbort: true,
    reconnectTimeWait: 250,
    // An unreachable server is detected after two ping intervals.
    pingInterval: 3_000,
    maxPingOut: 2,
  });
  restoreServers(connection, access.servers);
  return connection;
}

/**
 * Adds back the configured servers that the NATS client dropped because it could not reach them
 * before its first connection.
 */
function restoreServers(connection: NatsConnection, servers: readonly string[]): void {
  const known = connection.getServers().map(({ listen }) => listen);
  const forgotten = servers.filter((server) => !known.includes(natsHostAndPort(server)));
  if (forgotten.length > 0) connection.setServers([...known, ...forgotten]);
}

/**
 * Checks that at least one server is reachable, or rejects with the errors of all servers. The main
 * connection retries forever, so it would hide a problem such as a rejected certificate.
 */
async function checkAnyServerReachable(
  servers: readonly string[],
  options: NatsOptions,
): Promise<void> {
  const attempts = servers.map(async (server) => {
    await (await connectFirstNatsServer([server, ...servers], options)).close();
  });
  try {
    await Promise.any(attempts);
  } catch (error) {
    const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    const problems = new Set(errors.map((each) => (isError(each) ? each.message : String(each))));
    throw new Error([...problems].join("; "), { cause: error });
  }
}

/** Connects only to the first of `servers`, without reconnecting, for one-off requests. */
export function connectFirstNatsServer(
  servers: readonly [string, ...string[]],
  options: NatsOptions,
): Promise<NatsConnection> {
  const access = connectionOptionsOf(servers, options);
  const one = { servers: access.servers.slice(0, 1), ignoreClusterUpdates: true };
  return connect({ ...access, ...one, reconnect: false });
}

function connectionOptionsOf(
  servers: readonly string[],
  options: NatsOptions,
  preference?: PreferredNatsServer,
) {
  const { tls, credentials, timeoutMs = NATS_REQUEST_TIMEOUT_MS } = options;
  const addresses = servers.map((server) => parseNatsAddress(server));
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
    servers: servers.map((server, at) => addresses[at]?.place ?? redactNatsAddress(server)),
    ...(named === undefined ? {} : { user: named.user, pass: named.password }),
    ...(token === undefined ? {} : { token }),
    ...(credentials === undefined ? {} : { authenticator: authenticatorOf(credentials) }),
    ...(isTls ? { tls: tlsOptions(() => host, tls) } : {}),
    name: clusterPrefixOf(options),
    inboxPrefix: inboxPrefixOf(options),
    timeout: HANDSHAKE_TIMEOUTS * timeoutMs,
    // Do not capture a stack trace for each request, which would cost more than the request itself.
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
 * Builds TLS options that check the certificate against `chosenHost()`. The NATS client does not
 * tell TLS which IP address it connects to, so Node would otherwise check for "localhost".
 */
function tlsOptions(chosenHost: () => string, tls: NatsTlsOptions = {}) {
  const checkIdentity = (name: string, certificate: PeerCertificate): Error | undefined => {
    const problem = checkServerIdentity(name, certificate);
    const host = chosenHost();
    // Accept a certificate that matches `name` even when connecting to an IP address. Discovered
    // servers are checked against a configured server's name, and older CronosDB releases accepted
    // only a "localhost" certificate for an IP address.
    if (problem === undefined || isIP(host) === 0) return problem;
    if (new X509Certificate(certificate.raw).checkIP(host) !== undefined) return undefined;
    const names = certificate.subjectaltname ?? "no address";
    return new Error(`the certificate of ${host} is not for this address, but for ${names}`);
  };
  // The NATS client forwards TLS options that it does not recognize to Node.
  const passed = { checkServerIdentity: checkIdentity, handshakeFirst: tls.isFirst === true };
  return { ...fileOptions(tls), ...passed };
}

function fileOptions({ ca, cert, key }: NatsTlsOptions) {
  return {
    ...(ca === undefined ? {} : { caFile: ca }),
    ...(cert === undefined ? {} : { certFile: cert }),
    ...(key === undefined ? {} : { keyFile: key }),
  };
}
