/**
 * Parses CORS origins such as https://app.example or http://localhost:3000. The setting is a
 * comma-separated list, "*" for all origins, or "off" for none.
 */

/** Parses a list of origins. Returns undefined if any origin is invalid. */
export function parseOrigins(text: string): readonly string[] | undefined {
  if (text.trim() === "off") return [];
  const origins = text.split(",").map((each) => parseOrigin(each.trim()));
  return origins.every((origin) => origin !== undefined) ? origins : undefined;
}

function parseOrigin(text: string): string | undefined {
  if (text === "*") return text;
  if (!/^[a-z][a-z0-9+.-]*:\/\/[^/?#@*]+\/?$/i.test(text) || !URL.canParse(text)) return undefined;
  const { origin, protocol, host } = new URL(text);
  // Build the origin by hand for schemes such as those of browser extensions, where URL gives
  // "null".
  return origin === "null" ? `${protocol}//${host}` : origin;
}
