/** Reads NDJSON input as one document per line. */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { Decimal128 } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { needsUint64 } from "./cell-numbers.ts";
import { formatCellForMessage } from "./conversions.ts";
import type { CellConversionListener } from "./conversions.ts";
import {
  findSubMillisecondDates,
  findDuplicateJsonKey,
  wrapInexactNumbersAsDecimals,
  subMillisecondDatesToText,
} from "./json-losses.ts";
import type { RefusedRow, RowSource, SourceRow } from "./source-rows.ts";

/** The maximum length of a line: twice the 16 MB limit of BSON, because JSON text is larger. */
const LINE_CHARACTERS_MAX = 32 * 1024 * 1024;

/**
 * Opens NDJSON input as a source of rows. Each call of `text` must read the input from its
 * beginning.
 */
export function openNdjsonSource(
  text: () => AsyncIterable<string>,
  { isSeries = false }: { readonly isSeries?: boolean } = {},
): RowSource {
  return {
    columns: new Map(),
    hints: [],
    async *read(count) {
      let line = 0;
      for await (const lines of linesOf(text())) {
        yield lines.flatMap((json) => rowOf(json.trim(), ++line, { count, isSeries }) ?? []);
      }
    },
  };
}

function rowOf(
  json: string,
  line: number,
  { count, isSeries }: { readonly count: CellConversionListener; readonly isSeries: boolean },
): SourceRow | RefusedRow | undefined {
  if (json === "") return undefined;
  if (line === 1 && json.startsWith("[")) {
    const how = "make lines of it: jq -c '.[]' FILE | cronosdb import ndjson - …";
    throw new CronosError("INVALID_ARGUMENT", `The input is a JSON array: ${how}`);
  }
  try {
    const document = parseExtendedDocument(json, { what: "It", line });
    const twice = findDuplicateJsonKey(json);
    if (twice !== undefined)
      return { line, reason: `it has two fields ${formatCellForMessage(twice)}` };
    if (isSeries) return { line, document: pointValues(json, document) };
    for (const date of findSubMillisecondDates(json)) count("", "truncated", date);
    const exact = wrapInexactNumbersAsDecimals(json, (digits) => count("", "asDecimal", digits));
    return { line, document: exact === json ? document : parseExtendedDocument(exact) };
  } catch (error) {
    return { line, reason: toCronosError(error).message };
  }
}

/**
 * Parses the line again to keep nanoseconds and unsigned integers, which points can store but
 * documents cannot.
 */
function pointValues(json: string, parsed: BsonDocument): BsonDocument {
  const exact = wrapInexactNumbersAsDecimals(subMillisecondDatesToText(json), () => {}, true);
  if (exact === json) return parsed;
  const members = Array.from(parseExtendedDocument(exact), ([name, value]) => {
    const digits = value instanceof Decimal128 ? printDecimal(value) : "";
    return [name, needsUint64(digits) ? BigInt(digits) : value] as const;
  });
  return new Map(members);
}

async function* linesOf(text: AsyncIterable<string>): AsyncGenerator<string[], void, undefined> {
  let begun = "";
  for await (const part of text) {
    const whole = begun + part;
    // Leave a trailing carriage return for the next chunk, because it may be the first half of a
    // CRLF.
    const end = whole.endsWith("\r") ? whole.length - 1 : whole.length;
    const lines = whole.slice(0, end).split(/\r\n?|\n/);
    begun = (lines.pop() ?? "") + whole.slice(end);
    yield lines;
    if (begun.length <= LINE_CHARACTERS_MAX) continue;
    throw new CronosError("TOO_LARGE", `A line has more than ${LINE_CHARACTERS_MAX} characters`);
  }
  yield [begun];
}
