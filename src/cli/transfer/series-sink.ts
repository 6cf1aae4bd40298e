/**
 * Writes rows as points of one measurement. The first rows, and what the measurement has already,
 * tell which columns are tags, and whether a number is whole for good. Points with the same time
 * and tags are the same point, so an import can be run again.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { BsonDate, Double, isNumeric, ObjectId } from "../../bson/types.ts";
import { dateIn, ExactDate } from "./cell-dates.ts";
import { CountedPart } from "./checkpoint.ts";
import { isDayNumber } from "./csv-columns.ts";
import type { ColumnType } from "./csv-columns.ts";
import { escapedKey, escapedMeasurement, quotedField } from "./line-protocol.ts";
import { OneAhead } from "./one-ahead.ts";
import { PointSink } from "./point-sink.ts";
import { databases, fieldTypes, quotedName, tagKeys } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

const SAMPLE_ROWS = 1000;
const LINES_MAX = 20_000;

export interface SeriesTarget {
  readonly database: string;
  readonly measurement: string;
  readonly time?: string | undefined;
  readonly types?: ReadonlyMap<string, ColumnType> | undefined;
  readonly isDryRun: boolean;
}

type Row = readonly [BsonDocument, number];
type FieldType = "tag" | "float" | "integer" | "string" | "boolean";

export class SeriesSink {
  readonly #link: ServerLink;
  readonly #target: SeriesTarget;
  readonly #tally: TransferTally;
  readonly #points: PointSink;
  readonly #ahead = new OneAhead();
  readonly #types = new Map<string, FieldType>();
  readonly #part: CountedPart;
  #time: string | undefined;
  #sample: Row[] | undefined = [];
  #lines: { readonly text: string; readonly line: number }[] = [];
  /** Lines of the input by what tells their points apart, since the last were sent. */
  readonly #seen = new Map<string, number>();
  #hasSame = false;

  constructor(link: ServerLink, target: SeriesTarget, tally: TransferTally) {
    this.#link = link;
    this.#target = target;
    this.#tally = tally;
    this.#points = new PointSink(link, tally);
    this.#part = new CountedPart(tally.checkpoint, "rows");
  }

  async add(document: BsonDocument, line: number): Promise<void> {
    if (this.#sample === undefined) return this.#write(document, line);
    this.#sample.push([document, line]);
    if (this.#sample.length === SAMPLE_ROWS) await this.#begin(this.#sample);
  }

  async end(): Promise<void> {
    if (this.#sample !== undefined && this.#sample.length > 0) await this.#begin(this.#sample);
    await this.#flush();
    await this.#ahead.end();
  }

  /** Decides what the columns are, and writes what has waited for that. */
  async #begin(sample: readonly Row[]): Promise<void> {
    const { database, measurement, types, isDryRun } = this.#target;
    this.#time = this.#target.time ?? timeColumn(sample);
    const place = { database, measurement };
    for (const tag of await tagKeys(this.#link, place)) this.#types.set(tag, "tag");
    for (const [name, type] of await fieldTypes(this.#link, place)) this.#types.set(name, type);
    for (const [name, type] of types ?? []) {
      if (type !== "date") this.#types.set(name, type === "text" ? "string" : type);
    }
    for (const [document] of sample) for (const [name] of document) this.#learn(name, sample);
    const shown = [...this.#types].map(([name, type]) => `${name} ${type}`).join(", ");
    this.#tally.note(`Time: ${this.#time}; columns: ${shown}`);
    if (!isDryRun && !(await databases(this.#link)).includes(database)) {
      const q = `CREATE DATABASE ${quotedName(database)}`;
      await this.#link.text("/query", { body: "", query: { q } });
    }
    this.#sample = undefined;
    for (const [document, line] of sample) await this.#write(document, line);
  }

  #learn(name: string, sample: readonly Row[]): void {
    if (name === this.#time || this.#types.has(name)) return;
    const values = sample.flatMap(([document]) => document.get(name) ?? []);
    this.#types.set(name, typeOfValues(values));
  }

  async #write(document: BsonDocument, line: number): Promise<void> {
    if (this.#part.skips()) return;
    try {
      const { key, fields, time } = this.#point(document);
      this.#noteSame(`${key} ${time}`, line);
      this.#lines.push({ text: `${key} ${fields} ${time}`, line });
    } catch (error) {
      this.#tally.refuse(`Line ${line}`, toCronosError(error).message);
    }
    if (this.#lines.length >= LINES_MAX) await this.#flush();
  }

  async #flush(): Promise<void> {
    const lines = this.#lines;
    this.#lines = [];
    this.#seen.clear();
    if (lines.length === 0) return;
    if (this.#target.isDryRun) return this.#tally.wrote(lines.length);
    const { database } = this.#target;
    const body = lines.map(({ text }) => text).join("\n");
    const placed = () => lines.map(({ text, line }) => ({ text, place: `Line ${line}` }));
    const batch = { target: { database }, body, count: lines.length, lines: placed };
    const stored = this.#part.whenStored();
    await this.#ahead.send(() => this.#points.write(batch).then(stored));
  }

  /** Of two points with the same time and tags only the last one is kept. */
  #noteSame(identity: string, line: number): void {
    const other = this.#seen.get(identity);
    this.#seen.set(identity, line);
    if (other === undefined || this.#hasSame) return;
    this.#hasSame = true;
    const how = "--types column=tag keeps such points apart";
    this.#tally.note(`Line ${line} replaces line ${other}: same time and tags; ${how}`);
  }

  #point(document: BsonDocument): Record<"key" | "fields" | "time", string> {
    const time = this.#time ?? "time";
    const stamp = document.get(time);
    if (stamp === undefined || stamp === null) throw refusal(`it has no ${time}`);
    let [tags, fields] = ["", ""];
    for (const [name, value] of document) {
      if (name === time || value === null) continue;
      let type = this.#types.get(name);
      if (type === undefined) this.#types.set(name, (type = typeOfValues([value])));
      if (type === "tag") {
        const text = plainText(value);
        if (text !== "") tags += `,${escapedKey(name)}=${escapedKey(text)}`;
      } else fields += `,${escapedKey(name)}=${fieldText(name, value, type)}`;
    }
    if (fields === "") throw refusal("it has no field besides time and tags");
    const head = escapedMeasurement(this.#target.measurement);
    return { key: head + tags, fields: fields.slice(1), time: timeText(time, stamp) };
  }
}

const timeNames = /^_?(?:time|timestamp|date|datetime|date_?time|ts)$/i;

function timeColumn(sample: readonly Row[]): string {
  const names = new Set(sample.flatMap(([document]) => [...document.keys()]));
  const named = [...names].find((name) => timeNames.test(name));
  const dated = [...names].filter((name) => sample[0]?.[0].get(name) instanceof BsonDate);
  const found = named ?? (dated.length === 1 ? dated[0] : undefined);
  if (found !== undefined) return found;
  throw refusal(`No column is called time: say --time with one of ${[...names].join(", ")}`);
}

/** Text becomes a tag, so that points of one moment are kept apart. */
function typeOfValues(values: readonly BsonValue[]): FieldType {
  const filled = values.filter((value) => value !== null);
  if (filled.length > 0 && filled.every((value) => typeof value === "boolean")) return "boolean";
  if (filled.length === 0 || !filled.every(isNumeric)) return "tag";
  return filled.every(isWhole) ? "integer" : "float";
}

function isWhole(value: BsonValue): boolean {
  return typeof value === "bigint" || (typeof value === "number" && Number.isInteger(value));
}

function fieldText(name: string, value: BsonValue, type: Exclude<FieldType, "tag">): string {
  const number = value instanceof Double ? value.value : value;
  if (type === "string") return quotedField(plainText(value));
  if (type === "boolean" && typeof value === "boolean") return String(value);
  if (type === "integer" && isWhole(value)) return `${String(value)}i`;
  if (type === "float" && (typeof number === "number" || typeof number === "bigint")) {
    return String(number);
  }
  const how = type === "integer" ? `; --types '${name}=float' is for a new field` : "";
  throw refusal(`${name} is ${plainText(value)}, and the field has the type ${type}${how}`);
}

function plainText(value: BsonValue): string {
  if (value instanceof ObjectId) return value.hex;
  if (value instanceof Double) return String(value.value);
  if (value instanceof BsonDate) return new Date(value.ms).toISOString();
  if (typeof value !== "object") return String(value);
  throw refusal("points have no lists, objects and other types of documents");
}

/** Up to here a number of that unit is before the year 5000. */
const units = [
  [1e11, 1_000_000_000n],
  [1e14, 1_000_000n],
  [1e17, 1000n],
] as const;

/** Nanoseconds since 1970. Numbers are in the unit that gives a date near ours. */
function timeText(name: string, value: BsonValue): string {
  if (value instanceof BsonDate) {
    const ns = value instanceof ExactDate ? value.ns : 0;
    return String(BigInt(value.ms) * 1_000_000n + BigInt(ns));
  }
  if (typeof value === "string") {
    const date = dateIn(value.trim());
    if (date !== undefined && date !== "order") return timeText(name, new ExactDate(date));
  }
  if (isDayNumber(value)) {
    const how = `if that is the day of a spreadsheet, say --types '${name}=date'`;
    throw refusal(`${name} is ${plainText(value)}, which is no time: ${how}`);
  }
  if (isWhole(value)) {
    const whole = BigInt(value as number | bigint);
    const size = Math.abs(Number(whole));
    return String(whole * (units.find(([max]) => size < max)?.[1] ?? 1n));
  }
  throw refusal(`${name} is ${plainText(value)}: expected a date or Unix time`);
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
