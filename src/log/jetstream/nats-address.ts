/**
 * Addresses of NATS servers as a user writes them. Apart from what connects: a database that stands
 * alone does not load that.
 */

/** "nats://" or "tls://" if it is there, "user:password@" or "token@", the host and the port. */
const scheme = String.raw`(?:(nats|tls)://)?`;
const login = String.raw`(?:([^:@/\s]+)(?::([^@/\s]*))?@)?`;
const host = String.raw`(?:\[[\dA-Fa-f:.]+\]|[^:@/\s[\]]+)`;
const pattern = new RegExp(String.raw`^${scheme}${login}(${host}(?::\d+)?)$`);

export interface NatsAddress {
  /** Only TLS will do: tls://. */
  readonly isTls: boolean;
  /** Decoded; "" when there is none. */
  readonly user: string;
  readonly password: string;
  readonly token: string;
  /** Host, and port if it was given. */
  readonly place: string;
}

/** Undefined when the text is no address. */
export function readNatsAddress(text: string): NatsAddress | undefined {
  const parts = pattern.exec(text);
  if (parts === null) return undefined;
  const [, protocol, first = "", second, place = ""] = parts;
  const isToken = first !== "" && second === undefined;
  // Otherwise the rest of a password with a comma would be an address, and its beginning be shown.
  if (isToken && protocol === undefined) return undefined;
  try {
    const name = decodeURIComponent(first);
    const password = decodeURIComponent(second ?? "");
    const given = isToken ? { user: "", token: name } : { user: name, token: "" };
    return { isTls: protocol === "tls", ...given, password, place };
  } catch {
    // A "%" that stands for itself must be written as %25.
    return undefined;
  }
}

export function isNatsAddress(text: string): boolean {
  return readNatsAddress(text) !== undefined;
}

/** The address as it may be shown: without user, password or token. */
export function shownAddress(text: string): string {
  // Up to the last @: a secret that was not percent-encoded may contain anything.
  return text.replace(/^(\s*[a-z]+:\/\/)?.*@/is, "$1");
}

/** The same for addresses with commas. In an invalid list, a comma may be part of a secret. */
export function shownAddresses(text: string): string {
  const addresses = text.split(",").map((address) => address.trim());
  if (!addresses.every(isNatsAddress)) return shownAddress(text);
  return addresses.map(shownAddress).join(",");
}

/** "host:port" of a valid address, as the NATS client names the server. */
export function hostAndPort(text: string): string {
  const place = readNatsAddress(text)?.place ?? shownAddress(text);
  return /:\d+$/.test(place) ? place : `${place}:4222`;
}
