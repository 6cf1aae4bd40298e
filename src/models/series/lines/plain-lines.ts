/**
 * Line protocol as people and programs save it, made what the parser reads: UTF-8 without a mark,
 * with a newline at the end of each line. Done again, it changes nothing.
 *
 * The parser itself passes over the \r of Windows before a newline. Alone, as old Macs had it, it
 * ends lines only in a text without newlines that begins with a whole line: elsewhere it is data.
 */
import { plainBytes } from "../../../base/plain-text.ts";
import { byte, endOfContent, endOfLine, scanLine, skipWhite } from "./line-scan.ts";

export function plainLines(lines: Uint8Array): Buffer {
  const bytes = plainBytes(lines);
  const first = bytes.indexOf(byte.return);
  // Behind the last line it is passed over, too.
  if (first < 0 || first === bytes.length - 1 || bytes.includes(byte.newline)) return bytes;
  const plain = Buffer.from(bytes);
  for (let at = first; at >= 0; at = plain.indexOf(byte.return, at + 1)) plain[at] = byte.newline;
  return isWhole(plain) ? withQuotedReturns(plain) : bytes;
}

/** Whether the first line that is one, and no comment, can be read. */
function isWhole(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    const end = endOfContent(bytes, at, next);
    const start = skipWhite(bytes, at, end);
    at = next + 1;
    if (start === end || bytes[start] === byte.hash) continue;
    return typeof scanLine(bytes, start, end) !== "string";
  }
  return true;
}

/** Restores the values: a newline in quotes ends no line. */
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
