/**
 * Splits a line protocol file into blocks of whole lines. Files from `influx_inspect export` also
 * have directives that set the target database and policy:
 *
 *   # DDL
 *   CREATE DATABASE "home" WITH NAME "autogen"
 *   # DML
 *   # CONTEXT-DATABASE:home
 *   # CONTEXT-RETENTION-POLICY:autogen
 *   climate,room=kitchen temp=21.5 1706695200000000000
 *
 * Lines end where the server's parser ends them, so a string may contain line feeds.
 */
import { CronosError } from "../../base/errors.ts";
import {
  asciiCodes,
  endOfLineContent,
  endOfLine,
  skipWhitespace,
} from "../../models/series/lines/line-scan.ts";
import { normalizeToUtf8Lines } from "./plain-lines.ts";
import type { PointWriteDestination } from "./point-batch-writer.ts";

const BLOCK_BYTES = 4 * 1024 * 1024;
const LINE_BYTES_MAX = 16 * 1024 * 1024;
const directive = /^# (DDL|DML|CONTEXT-DATABASE:|CONTEXT-RETENTION-POLICY:)\s*(.*)$/;

/** The line number and byte range of a line that is neither empty nor a comment. */
export interface PointLineByteRange {
  readonly line: number;
  readonly start: number;
  readonly end: number;
}

export interface LineProtocolBlock {
  readonly target: PointWriteDestination;
  readonly bytes: Buffer;
  /** The lines that contain points. There is at least one. */
  readonly points: readonly PointLineByteRange[];
}

export interface DdlLine {
  readonly statement: string;
  readonly line: number;
}

/** Yields the file's blocks and DDL statements, omitting the points up to line `skipped`. */
export async function* readLineProtocolBlocks(
  parts: AsyncIterable<Buffer>,
  target: Partial<PointWriteDestination>,
  skipped = 0,
): AsyncGenerator<LineProtocolBlock | DdlLine, void, undefined> {
  const cutter = new LineBlockSplitter(target, skipped);
  let held: Buffer[] = [];
  let size = 0;
  let wanted = BLOCK_BYTES;
  for await (const part of normalizeToUtf8Lines(parts)) {
    held.push(part);
    size += part.length;
    if (size < wanted) continue;
    const rest = yield* cutter.cut(Buffer.concat(held), false);
    held = [rest];
    size = rest.length;
    wanted = rest.length + BLOCK_BYTES;
  }
  yield* cutter.cut(Buffer.concat(held), true);
}

class LineBlockSplitter {
  readonly #skipped: number;
  #target: Partial<PointWriteDestination>;
  #isDefinitions = false;
  #line = 1;

  constructor(target: Partial<PointWriteDestination>, skipped: number) {
    this.#target = target;
    this.#skipped = skipped;
  }

  /**
   * Yields the blocks and DDL statements in `bytes`, and returns the incomplete line at the end.
   */
  *cut(bytes: Buffer, isLast: boolean): Generator<LineProtocolBlock | DdlLine, Buffer, undefined> {
    let points: PointLineByteRange[] = [];
    const quotes = finder(bytes, asciiCodes.quote);
    const backslashes = finder(bytes, asciiCodes.backslash);
    const lineFeeds = finder(bytes, asciiCodes.newline);
    let at = 0;
    while (at < bytes.length) {
      const feed = lineFeeds(at);
      const start = skipWhitespace(bytes, at, feed);
      const isPoint = !this.#isDefinitions && bytes[start] !== asciiCodes.hash;
      const mayContinue = isPoint && Math.min(quotes(at), backslashes(at)) < feed;
      const next = mayContinue ? endOfLine(bytes, at, bytes.length) : feed;
      // Wait for more input near the end of the chunk, because the parser looks two bytes past a
      // backslash.
      if (next + 2 >= bytes.length && !isLast) break;
      const line = this.#line++;
      const end = endOfLineContent(bytes, at, next);
      for (let inner = feed; inner < next; inner = lineFeeds(inner + 1)) this.#line++;
      at = next + 1;
      if (isPoint && start < end && line > this.#skipped) points.push({ line, start, end });
      if (isPoint || start >= end) continue;
      const text = bytes.toString("utf8", start, end).trim();
      if (text.startsWith("#") && !directive.test(text)) continue;
      if (points.length > 0) yield this.#block(bytes, points);
      points = [];
      if (text.startsWith("#")) this.#applyDirective(text);
      else if (text !== "") yield { statement: text, line };
    }
    if (points.length > 0) yield this.#block(bytes, points);
    if (bytes.length - at <= LINE_BYTES_MAX) return bytes.subarray(at);
    const text = `Line ${this.#line} has more than ${LINE_BYTES_MAX} bytes, or an unclosed quote`;
    throw new CronosError("TOO_LARGE", text);
  }

  #block(bytes: Buffer, points: readonly PointLineByteRange[]): LineProtocolBlock {
    const { database } = this.#target;
    if (database !== undefined) return { target: { ...this.#target, database }, bytes, points };
    const text = "The file names no database: say --db, as in --db home";
    throw new CronosError("INVALID_ARGUMENT", text);
  }

  #applyDirective(text: string): void {
    const [, word, name = ""] = directive.exec(text) ?? [];
    if (word === "CONTEXT-DATABASE:") this.#target = { ...this.#target, database: name };
    else if (word === "CONTEXT-RETENTION-POLICY:") this.#target = { ...this.#target, policy: name };
    else this.#isDefinitions = word === "DDL";
  }
}

/**
 * Returns a function that finds the next occurrence of a byte, or the buffer's length. Positions
 * must ascend, so that no byte is searched twice.
 */
function finder(bytes: Buffer, code: number): (from: number) => number {
  let found = -1;
  return (from) => {
    if (found < from) found = bytes.indexOf(code, from);
    if (found < 0) found = bytes.length;
    return found;
  };
}
