/**
 * Writes rows as points of one measurement. The first rows, and what the measurement has already,
 * tell which columns are tags, and whether a number is whole for good. Points with the same time
 * and tags are the same point, so an import can be run again.
 */
import { must } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { BsonDate, Decimal128, Double, isNumeric, ObjectId } from "../../bson/types.ts";
import { CountedPart } from "./checkpoint.ts";
import type { ColumnType } from "./csv-columns.ts";
import { escapedKey, escapedMeasurement, quotedField } from "./line-protocol.ts";
import { OneAhead } from "./one-ahead.ts";
import { PointSink } from "./point-sink.ts";
import { isWhole, timeColumns, timeOfRow } from "./row-times.ts";
import type { TimeColumns } from "./row-times.ts";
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
type FieldType = "tag" | "float" | "integer" | "unsigned" | "string" | "boolean";

interface Point {
  /** Measurement and tags; they and the fields are as in line protocol. */
  readonly series: string;
  readonly fields: ReadonlyMap<string, string>;
  readonly time: bigint;
  /** Of the input. */
  readonly line: number;
}

export class SeriesSink {
  readonly #link: ServerLink;
  readonly #target: SeriesTarget;
  readonly #tally: TransferTally;
  readonly #points: PointSink;
  readonly #ahead = new OneAhead();
  readonly #types = new Map<string, FieldType>();
  readonly #part: CountedPart;
  #times: TimeColumns | undefined;
  #sample: Row[] | undefined = [];
  /** The points that are not sent yet, by their series and time. */
  readonly #batch = new Map<string, Point>();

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
    const place = { database, measurement };
    for (const tag of await tagKeys(this.#link, place)) this.#types.set(tag, "tag");
    for (const [name, type] of await fieldTypes(this.#link, place)) this.#types.set(name, type);
    for (const [name, type] of types ?? []) {
      if (type !== "date") this.#types.set(name, type === "text" ? "string" : type);
    }
    const rows = sample.map(([document]) => document);
    this.#times = timeColumns(rows, this.#target.time, new Set(this.#types.keys()));
    const { time, clock, doubt } = this.#times;
    for (const document of rows) for (const [name] of document) this.#learn(name, sample);
    const shown = [...this.#types].map(([name, type]) => `${name} ${type}`).join(", ");
    const ofTime = clock === undefined ? time : `${time} and ${clock}`;
    this.#tally.note(`Time: ${ofTime}; columns: ${shown}`);
    if (doubt !== undefined) this.#tally.note(doubt);
    if (!isDryRun && !(await databases(this.#link)).includes(database)) {
      const q = `CREATE DATABASE ${quotedName(database)}`;
      await this.#link.text("/query", { body: "", query: { q } });
    }
    this.#sample = undefined;
    for (const [document, line] of sample) await this.#write(document, line);
  }

  #learn(name: string, sample: readonly Row[]): void {
    if (this.#isTime(name) || this.#types.has(name)) return;
    const values = sample.flatMap(([document]) => document.get(name) ?? []);
    this.#types.set(name, typeOfValues(values));
  }

  async #write(document: BsonDocument, line: number): Promise<void> {
    if (this.#part.skips()) return;
    try {
      this.#keep(this.#point(document, line));
    } catch (error) {
      this.#tally.refuse(`Line ${line}`, toCronosError(error).message);
    }
    if (this.#batch.size >= LINES_MAX) await this.#flush();
  }

  async #flush(): Promise<void> {
    const lines = Array.from(this.#batch.values(), ({ series, fields, time, line }) => {
      const pairs = Array.from(fields, ([name, value]) => `${name}=${value}`);
      return { text: `${series} ${pairs.join(",")} ${time}`, line };
    });
    this.#batch.clear();
    if (lines.length === 0) return;
    if (this.#target.isDryRun) return this.#tally.wrote(lines.length);
    const { database } = this.#target;
    const body = lines.map(({ text }) => text).join("\n");
    const placed = () => lines.map(({ text, line }) => ({ text, place: `Line ${line}` }));
    const batch = { target: { database }, body, count: lines.length, lines: placed };
    const stored = this.#part.whenStored();
    await this.#ahead.send(() => this.#points.write(batch).then(stored));
  }

  /** Rows with the same time and tags are one point. A row that loses a value to it is refused. */
  #keep(point: Point): void {
    const identity = `${point.series} ${point.time}`;
    const earlier = this.#batch.get(identity);
    if (earlier === undefined) return void this.#batch.set(identity, point);
    const fields = new Map([...earlier.fields, ...point.fields]);
    this.#batch.set(identity, { ...point, fields });
    if ([...earlier.fields].every(([name, value]) => fields.get(name) === value)) return;
    const how = "--types column=tag keeps such points apart";
    const reason = `line ${point.line} replaces it: same time and tags; ${how}`;
    this.#tally.refuse(`Line ${earlier.line}`, reason);
  }

  #point(document: BsonDocument, line: number): Point {
    const time = timeOfRow(document, must(this.#times));
    let series = escapedMeasurement(this.#target.measurement);
    const fields = new Map<string, string>();
    for (const [name, value] of document) {
      if (this.#isTime(name) || value === null) continue;
      let type = this.#types.get(name);
      if (type === undefined) this.#types.set(name, (type = typeOfValues([value])));
      if (type === "tag") {
        const text = plainText(value);
        if (text !== "") series += `,${escapedKey(name)}=${escapedKey(text)}`;
      } else fields.set(escapedKey(name), fieldText(name, value, type));
      if (type === "float" && value instanceof Decimal128) {
        this.#tally.note(`${name} has more digits than a float: they are rounded`);
      }
    }
    if (fields.size === 0) throw refusal("it has no field besides time and tags");
    return { series, fields, time, line };
  }

  #isTime(name: string): boolean {
    return name === this.#times?.time || name === this.#times?.clock;
  }
}

/** Text becomes a tag, so that points of one moment are kept apart. */
function typeOfValues(values: readonly BsonValue[]): FieldType {
  const filled = values.filter((value) => value !== null);
  if (filled.length > 0 && filled.every((value) => typeof value === "boolean")) return "boolean";
  if (filled.length === 0 || !filled.every(isNumeric)) return "tag";
  return filled.every(isWhole) ? "integer" : "float";
}

function fieldText(name: string, value: BsonValue, type: Exclude<FieldType, "tag">): string {
  const number = value instanceof Double ? value.value : value;
  if (type === "string") return quotedField(plainText(value));
  if (type === "float" && value instanceof Decimal128) return String(decimalToDouble(value));
  if (type === "boolean" && typeof value === "boolean") return String(value);
  if (type === "integer" && isWhole(value)) return `${String(value)}i`;
  if (type === "unsigned" && isWhole(value)) return `${String(value)}u`;
  if (type === "float" && (typeof number === "number" || typeof number === "bigint")) {
    return String(number);
  }
  const how = type === "integer" ? `; --types '${name}=float' is for a new field` : "";
  throw refusal(`${name} is ${plainText(value)}, and the field has the type ${type}${how}`);
}

function plainText(value: BsonValue): string {
  if (value instanceof ObjectId) return value.hex;
  if (value instanceof Decimal128) return printDecimal(value);
  if (value instanceof Double) return String(value.value);
  if (value instanceof BsonDate) return new Date(value.ms).toISOString();
  if (typeof value !== "object") return String(value);
  throw refusal("points have no lists, objects and other types of documents");
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
