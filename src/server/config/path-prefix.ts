/** The path that a proxy puts before all paths of the server, as /ops/db, or "off" for none. */

/** With one of these first, a request could be meant with the prefix or without it. */
const ownPaths =
  /^\/(?:api|console|session|query|write|db|debug|health|metrics|ping|status)(?:\/|$)/;

/** "off", or the path without a slash at its end. Undefined if it is invalid. */
export function parsePrefix(text: string): string | undefined {
  const path = text.trim().replace(/\/$/, "");
  if (path === "off" || path === "") return "off";
  return /^(?:\/\w[\w.~-]*)+$/.test(path) && !ownPaths.test(path) ? path : undefined;
}
