/**
 * Documents of a bucket as lines of JSON or as a table that an import reads back as they were. A
 * table needs its columns first, so the bucket is read twice.
 */
import { CronosError } from "../../base/errors.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import { BsonDate, Decimal128, ObjectId } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { markedText } from "./cell-marks.ts";
import { NULL_CELL } from "./cell-values.ts";
import { ColumnProfile } from "./column-profile.ts";
import { csvColumns } from "./column-types.ts";
import { counted } from "./counted.ts";
import { signedText } from "./line-protocol.ts";
import type { WriteText } from "./output.ts";
import type { ServerLink } from "./server-link.ts";
import { isMisread, parseStored } from "./stored-json.ts";
import type { TransferTally } from "./transfer-tally.ts";

const lookalike = 'an object that looks like a type of Extended JSON, such as {"$date": "x"}';

export interface DocumentsPlace {
  readonly bucket: string;
  readonly namespace?: string | undefined;
  /** Of the documents, as JSON. */
  readonly filter?: string | undefined;
}

export async function exportLines(
  source: { readonly link: ServerLink; readonly place: DocumentsPlace },
  write: WriteText,
  tally: TransferTally,
): Promise<void> {
  let misread = 0;
  for await (const line of documentLines(source.link, source.place)) {
    if (isMisread(line)) misread++;
    await write(`${plainLine(line)}\n`);
    tally.wrote(1);
  }
  if (misread === 0) return;
  const what = `${counted(misread, "documents")} with ${lookalike}`;
  tally.note(`${what} cannot be imported unchanged: use export mongodb`);
}

/** A plain table has bare values, and so does not show their types. */
export async function exportTable(
  source: { readonly link: ServerLink; readonly place: DocumentsPlace; readonly isPlain?: boolean },
  write: WriteText,
  tally: TransferTally,
): Promise<void> {
  const { link, place, isPlain = false } = source;
  const columns = new Map<string, ColumnContent>();
  for await (const line of documentLines(link, place)) {
    if (isMisread(line)) {
      const id = printExtendedValue(parseStored(line).get("_id") ?? null);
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
  await write(`${Array.from(columns.keys(), (name) => textCell(name, isPlain)).join(",")}\n`);
  for await (const line of documentLines(link, place)) {
    if (isMisread(line)) continue;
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
  /** If all values are decimals with the same number of places: one of them, preferably as 1.50. */
  amounts: readonly string[] | undefined;
}

function amountsWith(known: ColumnContent["amounts"], value: BsonValue): ColumnContent["amounts"] {
  if (known === undefined || !(value instanceof Decimal128)) return undefined;
  const text = printDecimal(value);
  const [example = text] = known;
  const placesOf = (amount: string) => /^-?\d+\.(\d{2,})$/.exec(amount)?.[1]?.length;
  if (placesOf(text) === undefined || placesOf(text) !== placesOf(example)) return undefined;
  return [text.endsWith("0") ? text : example];
}

/** Whether an import reads the bare digits of the column's values as decimals. */
function hasBareDecimals(name: string, { amounts = [] }: ColumnContent): boolean {
  const profile = new ColumnProfile();
  for (const amount of amounts) profile.add(amount, 1);
  return csvColumns([name], [profile], { delimiter: "," })[0]?.type === "decimals";
}

async function* documentLines(
  link: ServerLink,
  { bucket, namespace, filter }: DocumentsPlace,
): AsyncGenerator<string, void, undefined> {
  const path = `/api/v1/buckets/${encodeURIComponent(bucket)}`;
  let isEmpty = true;
  const query = { json: "canonical", format: "ndjson", namespace, filter };
  for await (const line of link.lines(`${path}/documents`, { query })) {
    if (line === "") continue;
    // The server fails after the first documents.
    if (line.startsWith('{"error":{"code":')) throw link.refusal(500, line);
    isEmpty = false;
    yield line;
  }
  if (!isEmpty) return;
  // A bucket that is not there reads as an empty one, and would replace a good file.
  const answer = await link.ask(path, { query: { namespace } });
  const text = await answer.text();
  if (answer.status === 404) throw link.refusal(answer.status, text);
}

const typedDate = /\{"\$date":\{"\$numberLong":"(\d+)"\}\}/g;
const typedNumber = /\{"\$number(Int|Long|Double)":"(-?[\d.]+)"\}/g;
const int32End = 2 ** 31;
/** Years of four digits. */
const plainDatesMs = 253_402_300_800_000;
const firstYearMs = -62_135_596_800_000;

/**
 * Canonical JSON without the types that a number shows anyway. Texts have no such part: their
 * quotes are escaped.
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
  if (typeof value !== "string") return quotedCell(valueText(value));
  // Among values a text is one of JSON, so that an import does not take the column for text.
  return quotedCell(content.hasOthers ? JSON.stringify(value) : markedText(value));
}

function plainCell(value: BsonValue | undefined): string {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return textCell(value, true);
  if (typeof value !== "object") return signedText(value);
  if (value instanceof ObjectId) return value.hex;
  return value instanceof Decimal128 ? printDecimal(value) : quotedCell(valueText(value));
}

export function textCell(text: string, isPlain: boolean): string {
  if (!isPlain) return quotedCell(markedText(text));
  return text === "" ? '""' : quotedCell(text);
}

/** As readCell() reads it. */
export function valueText(value: BsonValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  // A spreadsheet would take some for numbers.
  if (value instanceof ObjectId && !/^\d+(?:e\d+)?$/.test(value.hex)) return value.hex;
  if (value instanceof BsonDate) {
    const isPlain = value.ms >= firstYearMs && value.ms < plainDatesMs;
    return isPlain ? new Date(value.ms).toISOString() : printExtendedValue(value);
  }
  return plainLine(printExtendedValue(value, { isCanonical: true }));
}

/** In quotes where it needs them; blanks at its ends would be left out. */
export function quotedCell(text: string): string {
  return /^\s|\s$|[",;|\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
