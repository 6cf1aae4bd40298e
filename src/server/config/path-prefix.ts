/**
 * Parses the http-prefix setting: the path, such as /ops/db, under which a proxy exposes the
 * server.
 */

/** The built-in paths. A prefix that starts with a built-in path would make requests ambiguous. */
const builtInPaths =
  /^\/(?:api|console|session|query|write|db|debug|health|metrics|ping|status)(?:\/|$)/;

/** Returns "off", the prefix without a trailing slash, or undefined if the prefix is invalid. */
export function parsePathPrefix(text: string): string | undefined {
  const path = text.trim().replace(/\/$/, "");
  if (path === "off" || path === "") return "off";
  return /^(?:\/\w[\w.~-]*)+$/.test(path) && !builtInPaths.test(path) ? path : undefined;
}
