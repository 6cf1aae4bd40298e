/**
 * Exports the documents of a bucket as NDJSON or CSV, in a form that imports without loss. CSV
 * needs the columns in advance, so the bucket is read twice.
 */
import { CronosError } from "../../base/errors.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import { BsonDate, Decimal128, ObjectId } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { escapeSpreadsheetText } from "./spreadsheet-escape.ts";
import { NULL_CELL } from "./cell-values.ts";
import { ColumnProfile } from "./column-profile.ts";
import { inferCsvColumns } from "./column-types.ts";
import { pluralize } from "./pluralize.ts";
import { stringifyKeepingNegativeZero } from "./line-protocol.ts";
import type { WriteText } from "./output.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import { isAmbiguousExtendedJson, parseStoredDocument } from "./stored-json.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const lookalike = 'an object that looks like a type of Extended JSON, such as {"$date": "x"}';

export interface DocumentSelection {
  readonly bucket: string;
  readonly namespace?: string | undefined;
  /** A query filter as JSON text. */
  readonly filter?: string | undefined;
}

export async function exportDocumentsAsNdjson(
  source: { readonly link: TransferHttpClient; readonly place: DocumentSelection },
  write: WriteText,
  tally: TransferProgressTracker,
): Promise<void> {
  let misread = 0;
  for await (const line of documentLines(source.link, source.place)) {
    if (isAmbiguousExtendedJson(line)) misread++;
    await write(`${plainLine(line)}\n`);
    tally.wrote(1);
  }
  if (misread === 0) return;
  const what = `${pluralize(misread, "documents")} with ${lookalike}`;
  tally.note(`${what} cannot be imported unchanged: use export mongodb`);
}

/**
 * Exports the documents as CSV. With `isPlain`, cells have bare values that do not preserve their
 * types.
 */
export async function exportDocumentsAsCsv(
  source: {
    readonly link: TransferHttpClient;
    readonly place: DocumentSelection;
    readonly isPlain?: boolean;
  },
  write: WriteText,
  tally: TransferProgressTracker,
): Promise<void> {
  const { link, place, isPlain = false } = source;
  const columns = new Map<string, ColumnContent>();
  for await (const line of documentLines(link, place)) {
    if (isAmbiguousExtendedJson(line)) {
      const id = printExtendedValue(parseStoredDocument(line).get("_id") ?? null);
      tally.refuse(`Document ${id}`, `it has ${lookalike}: use export mongodb`);
      continue;
    }
    for (const [name, value] of parseExtendedDocument(line)) {
      const known = columns.get(name) ?? { hasText: false, hasOthers: false, amounts: [] };
      if (typeof value === "string") known.hasText = true;
      else if (value !== null) known.hasOthers = true;
      if (value !== null) known.amounts = amountsWith(known.amounts, value);
      columns.set(name, known);
    }
  }
  if (columns.size === 0) return;
  const bare = new Set([...columns].flatMap((each) => (hasBareDecimals(...each) ? each[0] : [])));
  await write(`${Array.from(columns.keys(), (name) => formatTextCell(name, isPlain)).join(",")}\n`);
  for await (const line of documentLines(link, place)) {
    if (isAmbiguousExtendedJson(line)) continue;
    const document = parseExtendedDocument(line);
    const cells = Array.from(columns, ([name, content]) => {
      const value = document.get(name);
      const isBare = isPlain || (bare.has(name) && value instanceof Decimal128);
      return isBare ? plainCell(value) : cellOf(document, name, content);
    });
    const wrong = [...document.keys()].find((name) => !columns.has(name));
    if (wrong !== undefined) {
      const text = `The new field ${wrong} was written meanwhile: export again`;
      throw new CronosError("CONFLICT", text);
    }
    await write(`${cells.join(",")}\n`);
    tally.wrote(1);
  }
}

interface ColumnContent {
  hasText: boolean;
  hasOthers: boolean;
  /**
   * An example value if all values are decimals with the same scale. One with a trailing zero, such
   * as 1.50, is preferred.
   */
  amounts: readonly string[] | undefined;
}

function amountsWith(known: ColumnContent["amounts"], value: BsonValue): ColumnContent["amounts"] {
  if (known === undefined || !(value instanceof Decimal128)) return undefined;
  const text = printDecimal(value);
  const [example = text] = known;
  const decimalPlacesOf = (amount: string) => /^-?\d+\.(\d{2,})$/.exec(amount)?.[1]?.length;
  if (decimalPlacesOf(text) === undefined || decimalPlacesOf(text) !== decimalPlacesOf(example))
    return undefined;
  return [text.endsWith("0") ? text : example];
}

/** Whether an import reads the bare digits of the column's values as decimals. */
function hasBareDecimals(name: string, { amounts = [] }: ColumnContent): boolean {
  const profile = new ColumnProfile();
  for (const amount of amounts) profile.add(amount, 1);
  return inferCsvColumns([name], [profile], { delimiter: "," })[0]?.type === "decimals";
}

async function* documentLines(
  link: TransferHttpClient,
  { bucket, namespace, filter }: DocumentSelection,
): AsyncGenerator<string, void, undefined> {
  const path = `/api/v1/buckets/${encodeURIComponent(bucket)}`;
  let isEmpty = true;
  const query = { json: "canonical", format: "ndjson", namespace, filter };
  for await (const line of link.lines(`${path}/documents`, { query })) {
    if (line === "") continue;
    // An error that occurs after the first documents arrives as a line of the response.
    if (line.startsWith('{"error":{"code":')) throw link.toError(500, line);
    isEmpty = false;
    yield line;
  }
  if (!isEmpty) return;
  // A missing bucket reads as empty. Check that it exists, so that an empty export does not replace
  // a good file.
  const answer = await link.request(path, { query: { namespace } });
  const text = await answer.text();
  if (answer.status === 404) throw link.toError(answer.status, text);
}

const typedDate = /\{"\$date":\{"\$numberLong":"(\d+)"\}\}/g;
const typedNumber = /\{"\$number(Int|Long|Double)":"(-?[\d.]+)"\}/g;
const int32End = 2 ** 31;
/** The range of dates with four-digit years, which can be written in ISO format. */
const plainDatesMs = 253_402_300_800_000;
const firstYearMs = -62_135_596_800_000;

/**
 * Simplifies canonical Extended JSON by writing ISO dates and removing redundant number wrappers.
 * The patterns cannot match inside strings, where quotes are escaped.
 */
function plainLine(line: string): string {
  const dated = line.replaceAll(typedDate, (whole, ms: string) => {
    const isPlain = Number(ms) < plainDatesMs;
    return isPlain ? `{"$date":"${new Date(Number(ms)).toISOString()}"}` : whole;
  });
  return dated.replaceAll(typedNumber, (whole, type: string, digits: string) => {
    if (type === "Double") return digits.includes(".") ? digits : whole;
    const isShort = Math.abs(Number(digits)) < int32End;
    return isShort === (type === "Int") ? digits : whole;
  });
}

function cellOf(document: BsonDocument, name: string, content: ColumnContent): string {
  const value = document.get(name);
  if (value === undefined) return "";
  if (value === null && content.hasText && !content.hasOthers) return NULL_CELL;
  if (typeof value !== "string") return quoteCellIfNeeded(cellValueText(value));
  // In a column with other types, write strings as JSON so that an import does not treat the whole
  // column as text.
  return quoteCellIfNeeded(
    content.hasOthers ? JSON.stringify(value) : escapeSpreadsheetText(value),
  );
}

function plainCell(value: BsonValue | undefined): string {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return formatTextCell(value, true);
  if (typeof value !== "object") return stringifyKeepingNegativeZero(value);
  if (value instanceof ObjectId) return value.hex;
  return value instanceof Decimal128
    ? printDecimal(value)
    : quoteCellIfNeeded(cellValueText(value));
}

export function formatTextCell(text: string, isPlain: boolean): string {
  if (!isPlain) return quoteCellIfNeeded(escapeSpreadsheetText(text));
  return text === "" ? '""' : quoteCellIfNeeded(text);
}

/** Formats a value so that parseCellValue() parses it back. */
export function cellValueText(value: BsonValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  // Write the bare hex digits unless a spreadsheet would mistake them for a number.
  if (value instanceof ObjectId && !/^\d+(?:e\d+)?$/.test(value.hex)) return value.hex;
  if (value instanceof BsonDate) {
    const isPlain = value.ms >= firstYearMs && value.ms < plainDatesMs;
    return isPlain ? new Date(value.ms).toISOString() : printExtendedValue(value);
  }
  return plainLine(printExtendedValue(value, { isCanonical: true }));
}

/**
 * Quotes a cell if it contains special characters, or has surrounding spaces that an import would
 * trim.
 */
export function quoteCellIfNeeded(text: string): string {
  return /^\s|\s$|[",;|\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
