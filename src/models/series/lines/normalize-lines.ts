/**
 * Normalizes line protocol for the parser: UTF-8 without a byte order mark, and with newlines
 * between lines. The normalization is idempotent.
 *
 * The parser itself skips the \r of Windows line endings. A lone \r (classic Mac OS) ends a line
 * only if the text has no newlines and begins with a valid line. Otherwise it is data.
 */
import { normalizeToUtf8 } from "../../../base/plain-text.ts";
import { asciiCodes, endOfLineContent, endOfLine, scanLine, skipWhitespace } from "./line-scan.ts";

export function normalizeEncodingAndNewlines(lines: Uint8Array): Buffer {
  const bytes = normalizeToUtf8(lines);
  const first = bytes.indexOf(asciiCodes.return);
  // Leave the text unchanged if it has newlines, or no carriage return before its last byte. The
  // parser skips a final one itself.
  if (first < 0 || first === bytes.length - 1 || bytes.includes(asciiCodes.newline)) return bytes;
  const plain = Buffer.from(bytes);
  for (let at = first; at >= 0; at = plain.indexOf(asciiCodes.return, at + 1))
    plain[at] = asciiCodes.newline;
  return startsWithValidLine(plain) ? withQuotedReturns(plain) : bytes;
}

/** Returns whether the first line that is neither blank nor a comment is valid. */
function startsWithValidLine(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    const end = endOfLineContent(bytes, at, next);
    const start = skipWhitespace(bytes, at, end);
    at = next + 1;
    if (start === end || bytes[start] === asciiCodes.hash) continue;
    return typeof scanLine(bytes, start, end) !== "string";
  }
  return true;
}

/** Restores the carriage returns inside quoted values, where they were data, not line endings. */
function withQuotedReturns(bytes: Buffer): Buffer {
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    let quoted = bytes.indexOf(asciiCodes.newline, at);
    for (; quoted >= 0 && quoted < next; quoted = bytes.indexOf(asciiCodes.newline, quoted + 1)) {
      bytes[quoted] = asciiCodes.return;
    }
    at = next + 1;
  }
  return bytes;
}
