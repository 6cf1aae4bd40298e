/**
 * Redacts passwords, keys and tokens from URLs before they appear in logs and messages.
 *
 *   http://ann:secret@host:8086         the user's password
 *   /query?u=ann&p=secret&q=SELECT …    values of parameters that may contain secrets
 */

/** The replacement for a secret. */
export const REDACTED_TEXT = "[REDACTED]";

const secretNames: ReadonlySet<string> = new Set([
  "api_key",
  "apikey",
  "p",
  // Redact bound query parameters, which may include the password of a CREATE USER statement.
  "params",
  "password",
  "token",
]);

/** Matches a query that contains a password or a URL with credentials. */
const secretQuery = /password|:\/\/[^\s'"]*@/i;

export function redactUrlSecrets(url: string): string {
  // Redact up to the last @, because a password that is not percent-encoded may contain any
  // character.
  const shown = url.replace(/^([a-z][a-z\d+.-]*:\/\/[^/?#:@]*):.*@/is, `$1:${REDACTED_TEXT}@`);
  const begin = shown.indexOf("?") + 1;
  if (begin === 0) return shown;
  const parts = shown.slice(begin).split("&").map(maskedParameter);
  return shown.slice(0, begin) + parts.join("&");
}

function maskedParameter(part: string): string {
  const [[name, value] = ["", ""]] = new URLSearchParams(part);
  const isQuery = name.toLowerCase() === "q";
  const isSecret = isQuery ? secretQuery.test(value) : secretNames.has(name.toLowerCase());
  return isSecret ? `${name}=${REDACTED_TEXT}` : part;
}
