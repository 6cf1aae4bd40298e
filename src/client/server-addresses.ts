/** Parses the addresses passed to connect(), which name one server or all nodes of a cluster. */
import { CronosError } from "../base/errors.ts";

/**
 * An address is "host:port", "[::1]:port" or a gRPC target with a scheme. URLs are not accepted.
 */
const hostAndPort = /^(?:[^\s/:,]+|\[[^\s/\]]+\]):\d{1,5}$/;
const targetWithScheme = /^(?:dns|ipv[46]|unix|unix-abstract):\S+$/;

function isAddress(text: unknown): text is string {
  return typeof text === "string" && (hostAndPort.test(text) || targetWithScheme.test(text));
}

/**
 * Returns the addresses in order, without duplicates. Throws INVALID_ARGUMENT for an invalid
 * address.
 */
export function parseServerAddresses(given: unknown): readonly string[] {
  const parts: readonly unknown[] = Array.isArray(given) ? given : partsOf(given);
  const wrong = parts.findIndex((part) => !isAddress(part));
  if (wrong === -1 && parts.length > 0) return [...new Set(parts as readonly string[])];
  const address = parts.length === 0 ? "an empty list" : parts[wrong];
  const text = `Address must be "host:port" of the server's gRPC interface: got ${String(address)}`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { address } });
}

/**
 * Splits a comma-separated list. A gRPC target with a scheme may contain commas, and is not split.
 */
function partsOf(given: unknown): readonly unknown[] {
  if (typeof given !== "string" || targetWithScheme.test(given)) return [given];
  return given.split(",").map((part) => part.trim());
}
