/**
 * Normalizes line protocol for the parser: UTF-8 without a byte order mark, and with newlines
 * between lines. The normalization is idempotent.
 *
 * The parser itself skips the \r of Windows line endings. A lone \r (classic Mac OS) ends a line
 * only if the text has no newlines and begins with a valid line. Otherwise it is data.
 */
import { normalizeToUtf8 } from "../../../base/plain-text.ts";
import { byte, endOfContent, endOfLine, scanLine, skipWhitespace } from "./line-scan.ts";

export function normalizeLines(lines: Uint8Array): Buffer {
  const bytes = normalizeToUtf8(lines);
  const first = bytes.indexOf(byte.return);
  // Leave the text unchanged if it has newlines, or no carriage return before its last byte. The
  // parser skips a final one itself.
  if (first < 0 || first === bytes.length - 1 || bytes.includes(byte.newline)) return bytes;
  const plain = Buffer.from(bytes);
  for (let at = first; at >= 0; at = plain.indexOf(byte.return, at + 1)) plain[at] = byte.newline;
  return startsWithValidLine(plain) ? withQuotedReturns(plain) : bytes;
}

/** Returns whether the first line that is neither blank nor a comment is valid. */
function startsWithValidLine(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    const end = endOfContent(bytes, at, next);
    const start = skipWhitespace(bytes, at, end);
    at = next + 1;
    if (start === end || bytes[start] === byte.hash) continue;
    return typeof scanLine(bytes, start, end) !== "string";
  }
  return true;
}

/** Restores the carriage returns inside quoted values, where they were data, not line endings. */
function withQuotedReturns(bytes: Buffer): Buffer {
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    let quoted = bytes.indexOf(byte.newline, at);
    for (; quoted >= 0 && quoted < next; quoted = bytes.indexOf(byte.newline, quoted + 1)) {
      bytes[quoted] = byte.return;
    }
    at = next + 1;
  }
  return bytes;
}
