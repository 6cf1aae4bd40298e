/**
 * The only error that the parser throws. Its text is that of InfluxDB 1.x, so that clients which
 * match on it continue to work, and does not follow the style of our other messages.
 */
import { CronosError } from "../base/errors.ts";

/** A syntax error in a query. The message is shown to the user. */
export class ParseError extends CronosError {
  constructor(reason: string) {
    super("INVALID_ARGUMENT", `error parsing query: ${reason}`);
  }
}

/** Formats an offset in `text` as a 1-based line and character position. */
export function formatTextPosition(text: string, offset: number): string {
  const before = text.slice(0, offset);
  const lineStart = before.lastIndexOf("\n") + 1;
  let line = 1;
  for (let at = before.indexOf("\n"); at >= 0; at = before.indexOf("\n", at + 1)) line++;
  // Count code points, not UTF-16 units. The offset may also lie just past the end of the text.
  const chars = Array.from(before.slice(lineStart)).length;
  const char = chars + Math.max(0, offset - text.length) + 1;
  return `line ${line}, char ${char}`;
}
