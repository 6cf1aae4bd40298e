/** Converts the TLS options of connect() to gRPC credentials, and explains failed handshakes. */
import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext } from "node:tls";
import { credentials } from "@grpc/grpc-js";
import type { ConnectionOptions, SecureContext } from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { isError } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import {
  textOrBytesShape,
  objectWithFields,
  optional,
  nonEmptyTextShape,
} from "../engine/common/shape.ts";
import type { Shape } from "../engine/common/shape.ts";
import type { ConnectTls } from "./connect-tls.ts";

const connectTls = objectWithFields<ConnectTls>({
  ca: optional(textOrBytesShape),
  cert: optional(textOrBytesShape),
  key: optional(textOrBytesShape),
  servername: optional(nonEmptyTextShape),
});

/** Validates the `tls` option of connect(). `true` enables TLS with the defaults. */
export const tlsOptionShape: Shape = {
  ...connectTls,
  expected: `true or ${connectTls.expected}`,
  accepts: (given) => typeof given === "boolean" || connectTls.accepts(given),
};

/** The transport security of a channel. */
interface ChannelTls {
  readonly credentials: ChannelCredentials;
  /** The server name (SNI) to send, if it differs from the host in the address. */
  readonly servername?: string | undefined;
  /** The same settings for a plain socket. Undefined without TLS. */
  readonly socket?: ConnectionOptions;
}

/**
 * Returns the credentials for an address. Throws INVALID_ARGUMENT for an invalid certificate or
 * key.
 */
export function createChannelTls(address: string, tls: boolean | ConnectTls): ChannelTls {
  if (tls === false) return { credentials: credentials.createInsecure() };
  const { servername } = tls === true ? {} : tls;
  const host = servername ?? hostOf(address);
  const context = secureContext(tls);
  if (isIP(host) === 0) {
    const socket = { secureContext: context, servername: host };
    return { credentials: credentials.createFromSecureContext(context), servername, socket };
  }
  // SNI does not allow IP addresses, but the certificate must still be checked against the address.
  const identity: typeof checkServerIdentity = (_name, cert) => checkServerIdentity(host, cert);
  const options = { checkServerIdentity: identity };
  const own = credentials.createFromSecureContext(context, options);
  const socket = { ...options, secureContext: context, servername: "localhost" };
  return { credentials: own, servername: "localhost", socket };
}

/** Returns the host in "host:port", "[::1]:port" or "ipv4:host:port". */
function hostOf(address: string): string {
  const plain = address.replace(/^(?:dns|ipv[46]):\/*/, "");
  return plain.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
}

function secureContext(tls: true | ConnectTls): SecureContext {
  const { ca, cert, key } = tls === true ? {} : tls;
  const given = Object.entries({ ca, cert, key }).filter(([, part]) => part !== undefined);
  const parts = Object.fromEntries(given.map(([name, part]) => [name, Buffer.from(part ?? "")]));
  // Require PEM content, because Node would silently ignore a file path.
  const other = Object.keys(parts).find((name) => parts[name]?.includes("-----BEGIN ") !== true);
  if (other !== undefined) throw invalid(`${other} must be PEM, the content of a file`);
  if ((cert === undefined) !== (key === undefined)) throw invalid("it needs both cert and key");
  try {
    return createSecureContext(parts);
  } catch (cause) {
    throw invalid(isError(cause) ? cause.message : String(cause), cause);
  }
}

const needsCertificate = "the server requires a certificate (--tls-ca): pass tls.cert and tls.key";

/** Patterns for the errors of a failed TLS handshake, each with its explanation. */
const faults: readonly (readonly [RegExp, string])[] = [
  [/has expired/, "the server's certificate has expired"],
  [/not yet valid/, "the server's certificate is not valid yet"],
  [
    /unable to verify|unable to get (?:local )?issuer|self[- ]signed/,
    "the server's certificate is signed by an unknown authority: pass that as tls.ca",
  ],
  [/altnames/, "the server's certificate is for other hosts: pass one of them as tls.servername"],
  [/wrong version number/, "the server does not use TLS: it was started without --tls-cert"],
  [/alert (?:certificate required|bad certificate|handshake failure|unknown ca)/, needsCertificate],
];

/**
 * Matches the errors of a closed connection. A failed handshake can look like this, if a write
 * fails before the server's TLS alert is read.
 */
const ended = /Failed to connect|ECONNRESET|EPIPE|socket disconnected/;

/** Explains a failed TLS connection, or returns undefined if the failure is unrelated to TLS. */
export function explainTlsFailure(details: string, tls: true | ConnectTls): string | undefined {
  const known = faults.find(([pattern]) => pattern.test(details))?.[1];
  if (known !== undefined || !ended.test(details)) return known;
  const own =
    tls === true || tls.cert === undefined
      ? needsCertificate
      : "tls.cert is not signed by an authority of the server's --tls-ca";
  const port = "the port is not the gRPC port, 9000 by default";
  return `the server ended the connection: ${port}, or ${own}`;
}

function invalid(reason: string, cause?: unknown): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Invalid connect() options.tls: ${reason}`, { cause });
}
