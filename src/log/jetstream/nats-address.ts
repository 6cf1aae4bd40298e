/**
 * Parses NATS server addresses. This is separate from connect-nats.ts so that a standalone database
 * does not load the NATS client.
 */

/** An address has the form [nats:// or tls://][user:password@ or token@]host[:port]. */
const scheme = String.raw`(?:(nats|tls)://)?`;
const login = String.raw`(?:([^:@/\s]+)(?::([^@/\s]*))?@)?`;
const host = String.raw`(?:\[[\dA-Fa-f:.]+\]|[^:@/\s[\]]+)`;
const pattern = new RegExp(String.raw`^${scheme}${login}(${host}(?::\d+)?)$`);

export interface NatsAddress {
  /** Whether the address starts with tls://, which requires encryption. */
  readonly isTls: boolean;
  /** The percent-decoded user name, or "" if there is none. */
  readonly user: string;
  readonly password: string;
  readonly token: string;
  /** The host, followed by the port if one was given. */
  readonly place: string;
}

/** Parses an address. Returns undefined if it is invalid. */
export function parseNatsAddress(text: string): NatsAddress | undefined {
  const parts = pattern.exec(text);
  if (parts === null) return undefined;
  const [, protocol, first = "", second, place = ""] = parts;
  const isToken = first !== "" && second === undefined;
  // Accept a token only after nats:// or tls://. Address lists are split at commas, so
  // "user:12,34@host" would otherwise parse as two valid addresses, and the first half of the
  // password would be displayed as a port.
  if (isToken && protocol === undefined) return undefined;
  try {
    const name = decodeURIComponent(first);
    const password = decodeURIComponent(second ?? "");
    const given = isToken ? { user: "", token: name } : { user: name, token: "" };
    return { isTls: protocol === "tls", ...given, password, place };
  } catch {
    // The percent-encoding is invalid. A literal "%" must be written as %25.
    return undefined;
  }
}

export function isNatsAddress(text: string): boolean {
  return parseNatsAddress(text) !== undefined;
}

/** Removes the user, password or token from an address, so that it is safe to display. */
export function redactNatsAddress(text: string): string {
  // Remove up to the last @, because a secret that is not percent-encoded may contain any
  // character.
  return text.replace(/^(\s*[a-z]+:\/\/)?.*@/is, "$1");
}

/**
 * Removes the secrets from a comma-separated list of addresses. An invalid list is treated as one
 * address, because a comma may be part of a secret.
 */
export function redactNatsAddresses(text: string): string {
  const addresses = text.split(",").map((address) => address.trim());
  if (!addresses.every(isNatsAddress)) return redactNatsAddress(text);
  return addresses.map(redactNatsAddress).join(",");
}

/** Returns "host:port" for a valid address, which is how the NATS client names the server. */
export function natsHostAndPort(text: string): string {
  const endpoint = parseNatsAddress(text)?.place ?? redactNatsAddress(text);
  return /:\d+$/.test(endpoint) ? endpoint : `${endpoint}:4222`;
}
