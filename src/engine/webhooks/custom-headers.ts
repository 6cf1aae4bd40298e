/** The custom headers of a webhook. Their values are often secrets, so no error contains one. */
import { invalidFieldError } from "../../base/invalid-argument.ts";

const HEADERS_MAX = 32;
const CHARACTERS_MAX = 8192;
const namePattern = /^[a-z0-9][a-z0-9_.-]*$/i;
const valuePattern = /^[\t -~]*$/;
/** These headers are reserved because they route or frame the request, or the server sets them. */
const reservedPrefixes = ["content-", "proxy-", "webhook-"];
const reservedNames = new Set([
  "connection",
  "expect",
  "host",
  "keep-alive",
  "te",
  "traceparent",
  "tracestate",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "user-agent",
]);

/** Validates the headers and lowercases their names. Throws INVALID_ARGUMENT if any is invalid. */
export function normalizeCustomHeaders(
  given: Readonly<Record<string, string>>,
): Record<string, string> {
  const entries = Object.entries(given);
  if (entries.length > HEADERS_MAX || entries.flat().join("").length > CHARACTERS_MAX) {
    const expected = `at most ${HEADERS_MAX} headers with ${CHARACTERS_MAX} characters in total`;
    throw invalidFieldError("headers", undefined, expected);
  }
  const headers = new Map<string, string>();
  for (const [givenName, value] of entries) {
    if (!namePattern.test(givenName)) {
      throw invalidFieldError(
        "header name",
        undefined,
        "a letter or digit, then letters, digits, - _ or .",
      );
    }
    const name = givenName.toLowerCase();
    if (reservedNames.has(name) || reservedPrefixes.some((prefix) => name.startsWith(prefix))) {
      throw invalidFieldError("header", name, "a name that is not reserved for the server");
    }
    if (headers.has(name)) throw invalidFieldError("header", name, "each name only once");
    if (!valuePattern.test(value))
      throw invalidFieldError("header", name, "a value of printable ASCII");
    headers.set(name, value);
  }
  return Object.fromEntries(headers);
}
