/**
 * Examines a file of line protocol before any of it is written: the lines that the server will
 * refuse, the values that it will change, and the points that overwrite others.
 *
 * Finding overwrites needs a sort on disk, and so a second pass. It is made only for measurements
 * that have stored points in the file's time range, or in which a value falls between two earlier
 * ones of its series and field.
 */
import { CronosError } from "../../base/errors.ts";
import type { Statement } from "../../influxql/ast.ts";
import { ParseError } from "../../influxql/parse-error.ts";
import { parseQuery } from "../../influxql/parse.ts";
import { printStatement } from "../../influxql/print-statement.ts";
import { CellConversionCounter } from "./conversions.ts";
import { pluralize } from "./pluralize.ts";
import type { DdlLine, LineProtocolBlock } from "./line-blocks.ts";
import { LineProtocolPointParser, toUnixNanoseconds } from "./line-points.ts";
import type { LineProtocolPoint, LineProtocolSeries } from "./line-points.ts";
import { ValidLinePatternCache } from "./valid-line-pattern-cache.ts";
import { PointOverwriteDetector } from "./point-overwrites.ts";
import type { PointWriteDestination } from "./point-batch-writer.ts";
import type { MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import {
  loadPointsForOverwriteCheck,
  normalizeFieldsForComparison,
  comparableSeriesKey,
  PointTimeRange,
} from "./stored-points.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { storedDataUnreadableWarning, ImportSchemaPredictor } from "./write-rules.ts";
import type { MeasurementWriteValidator } from "./write-rules.ts";

/**
 * The maximum number of (series, field) time ranges kept in memory. Beyond it, overwrites are found
 * by sorting.
 */
const SPANS_MAX = 500_000;

/**
 * The digit counts of timestamps since 1973 in each unit. Read as nanoseconds, they would all fall
 * in 1970.
 */
const units = [
  { name: "seconds", flag: "s", digits: [9, 10, 11] },
  { name: "milliseconds", flag: "ms", digits: [12, 13, 14] },
  { name: "microseconds", flag: "u", digits: [15, 16] },
];
type Unit = (typeof units)[number];
const unitByDigits = new Map(units.flatMap((unit) => unit.digits.map((count) => [count, unit])));

export interface PrecheckOptions {
  readonly link: TransferHttpClient;
  readonly tally: TransferProgressTracker;
  /** Reads the file from its beginning. */
  readonly blocks: () => AsyncIterable<LineProtocolBlock | DdlLine>;
  /** The time of lines without a timestamp. */
  readonly nowMs: number;
  readonly isDryRun: boolean;
}

interface MeasurementState {
  readonly place: MeasurementRef;
  /** The prefix that makes this measurement's series keys unique. */
  readonly prefix: string;
  readonly rules: MeasurementWriteValidator;
  readonly span: PointTimeRange;
  /** The time ranges by series and field, or undefined if overwrites must be found by sorting. */
  spans: Map<string, Map<string, PointTimeRange>> | undefined;
}

interface SeriesState {
  readonly measured: MeasurementState;
  readonly key: string;
}

export class LineProtocolPrecheck {
  /**
   * The number of lines that the server will accept, and how many of those are overwritten by later
   * lines.
   */
  readonly lines = { accepted: 0, replaced: 0 };
  /** The number of lines without a timestamp. */
  untimed = 0;
  /**
   * True if the file can be sent unchanged, because all lines are valid, unexpired and timestamped.
   */
  isPlain = true;
  readonly definitions: DdlLine[] = [];
  /** The statements to run instead of each database or policy definition, keyed by line number. */
  readonly planned = new Map<number, readonly string[]>();
  readonly #job: PrecheckOptions;
  readonly #rules: ImportSchemaPredictor;
  readonly #conversions = new CellConversionCounter();
  readonly #measurements = new Map<string, MeasurementState>();
  readonly #early = new Map<Unit, number>();
  readonly #shapes = new ValidLinePatternCache();
  #spanCount = 0;

  constructor(job: PrecheckOptions) {
    this.#job = job;
    this.#rules = new ImportSchemaPredictor(job.link);
  }

  /**
   * Examines the file. `created` is the database given with --db. A dry run also reports the
   * predicted rejections.
   */
  async run(created: string | undefined): Promise<void> {
    const { tally, blocks } = this.#job;
    if (created !== undefined) await this.#rules.create(created);
    for await (const block of blocks()) {
      await ("statement" in block ? this.#define(block) : this.#examine(block));
    }
    if (!this.#rules.isComplete) tally.note(storedDataUnreadableWarning);
    for (const note of [...this.#timeNotes(), ...this.#conversions.notes()]) tally.note(note);
    await this.#findOverwrites();
  }

  /** Returns true if the point is older than its retention policy allows. */
  isExpired(target: PointWriteDestination, { series, time }: LineProtocolPoint): boolean {
    const measured = this.#measurements.get(keyOf(target, series));
    return measured !== undefined && time.seconds < measured.rules.oldest;
  }

  async #define({ statement, line }: DdlLine): Promise<void> {
    const { tally } = this.#job;
    this.definitions.push({ statement, line });
    try {
      const plans = new Array<Statement[] | undefined>();
      const refused = tally.refused;
      for (const each of parseQuery(statement)) plans.push(await this.#rules.define(each, tally));
      if (plans.every((plan) => plan !== undefined)) {
        this.planned.set(line, plans.flat().map(printStatement));
      } else if (tally.refused > refused) {
        const text = "a policy differs from the target's: expected one statement per line";
        throw new CronosError("INVALID_ARGUMENT", `Line ${line}: ${text}`);
      }
    } catch (cause) {
      if (!(cause instanceof ParseError)) throw cause;
      throw new CronosError("INVALID_ARGUMENT", `Line ${line}: ${cause.message}`, { cause });
    }
  }

  async #examine(block: LineProtocolBlock): Promise<void> {
    const { tally, nowMs, isDryRun } = this.#job;
    const reader = new LineProtocolPointParser(block, nowMs);
    const known = new Map<LineProtocolSeries, SeriesState>();
    this.#shapes.begin(block);
    for (const location of block.points) {
      if (this.#shapes.accepts(location)) {
        this.lines.accepted++;
        continue;
      }
      const point = reader.read(location);
      if (typeof point === "string") {
        this.isPlain = false;
        if (isDryRun) tally.refuse(`Line ${location.line}`, point);
        continue;
      }
      let series = known.get(point.series);
      if (series === undefined) {
        series = await this.#seriesOf(block.target, point.series);
        known.set(point.series, series);
      }
      const { time } = point.parts;
      const unit = unitByDigits.get(time.end - time.start);
      if (unit !== undefined && block.target.precision === undefined) {
        this.#early.set(unit, (this.#early.get(unit) ?? 0) + 1);
      }
      const reason = refusalOf(point, series.measured.rules);
      if (reason !== undefined || time.start === time.end) this.isPlain = false;
      if (reason === undefined) this.#accept(point, series, reader);
      else if (isDryRun) tally.refuse(`Line ${location.line}`, reason);
    }
  }

  async #seriesOf(target: PointWriteDestination, series: LineProtocolSeries): Promise<SeriesState> {
    const { measurement, tags } = series;
    let measured = this.#measurements.get(keyOf(target, series));
    if (measured === undefined) {
      const rules = await this.#rules.rulesFor(target, measurement);
      const location = { database: target.database, policy: rules.policy, measurement };
      // Look again under the resolved retention policy, because the file may refer to the default
      // policy both implicitly and by name.
      measured = this.#measurements.get(keyOf(location, series));
      const prefix = String(this.#measurements.size);
      measured ??= { place: location, prefix, rules, span: new PointTimeRange(), spans: new Map() };
      for (const each of [target, location]) this.#measurements.set(keyOf(each, series), measured);
    }
    return { measured, key: comparableSeriesKey(tags, measured.prefix) };
  }

  #accept(
    point: LineProtocolPoint,
    { measured, key }: SeriesState,
    reader: LineProtocolPointParser,
  ): void {
    const { fields, parts } = point;
    const time = toUnixNanoseconds(point.time);
    const count = (name: string, ...what: ["rounded" | "timeField" | "repeatedField", string]) => {
      this.#conversions.count(`${point.series.measurement}.${name}`, ...what);
    };
    this.lines.accepted++;
    if (parts.time.start === parts.time.end) this.untimed++;
    measured.span.add(time);
    for (const value of reader.timeFields(parts.fields)) count("time", "timeField", value);
    let isOrdered = measured.spans !== undefined && this.#spanCount < SPANS_MAX;
    let spans = measured.spans?.get(key);
    if (spans === undefined) measured.spans?.set(key, (spans = new Map()));
    for (const { name, value } of fields) {
      if (storedValue(point, { name, value }, measured.rules) !== value) {
        if (BigInt(Number(value)) !== value) count(name, "rounded", String(value));
      }
      let span = spans?.get(name);
      if (span === undefined && isOrdered) {
        spans?.set(name, (span = new PointTimeRange()));
        this.#spanCount++;
      } else if (span?.contains(time) === true) isOrdered = false;
      span?.add(time);
    }
    if (!isOrdered) measured.spans = undefined;
    const last = new Map(fields.map((field) => [field.name, field]));
    if (last.size === fields.length) {
      const own = isOrdered ? fields.flatMap(({ name }) => spans?.get(name) ?? []) : [];
      const seconds = measured.rules.rangeAt(point.time.seconds);
      return this.#shapes.remember(point, { seconds, all: measured.span, fields: own });
    }
    for (const field of fields) {
      if (last.get(field.name) !== field) count(field.name, "repeatedField", String(field.value));
    }
  }

  #timeNotes(): string[] {
    const notes = Array.from(this.#early, ([{ name, flag }, count]) => {
      const [looks, is] = count === 1 ? ["looks", "is"] : ["look", "are"];
      const found = `${pluralize(count, "timestamps")} ${looks} like ${name}`;
      const how = `pass --precision ${flag}, or --precision n if that is intended`;
      return `${found}, but ${is} read as nanoseconds (in 1970): ${how}`;
    });
    if (this.untimed === 0) return notes;
    const what = `${pluralize(this.untimed, "lines")} without a timestamp`;
    return [...notes, `${what} ${this.untimed === 1 ? "gets" : "get"} the current time`];
  }

  async #findOverwrites(): Promise<void> {
    const { link, tally, blocks } = this.#job;
    const overwrites = new PointOverwriteDetector([]);
    try {
      const compared = new Set<MeasurementState>();
      for (const measured of new Set(this.#measurements.values())) {
        const { span, rules, spans } = measured;
        const range = { link, tally, ...measured };
        const hasStored =
          rules.isStored && span.rows > 0 && (await loadPointsForOverwriteCheck(range, overwrites));
        if (hasStored || spans === undefined) compared.add(measured);
        spans?.clear();
      }
      if (compared.size === 0) return;
      for await (const block of blocks()) {
        if (!("statement" in block)) await this.#collect(block, compared, overwrites);
      }
      const found = overwrites.examine("another timestamp or tag keeps such points apart");
      found.report(tally);
      this.lines.replaced = found.lost + found.repeated;
      if (found.repeated === 0) return;
      const lines = pluralize(found.repeated, "lines");
      tally.note(`${lines} repeated with the same time, tags and values`);
    } finally {
      overwrites.close();
    }
  }

  async #collect(
    block: LineProtocolBlock,
    compared: ReadonlySet<MeasurementState>,
    overwrites: PointOverwriteDetector,
  ): Promise<void> {
    const reader = new LineProtocolPointParser(block, this.#job.nowMs);
    const known = new Map<LineProtocolSeries, SeriesState>();
    for (const location of block.points) {
      const point = reader.read(location);
      if (typeof point === "string") continue;
      const series = known.get(point.series) ?? (await this.#seriesOf(block.target, point.series));
      known.set(point.series, series);
      const { rules } = series.measured;
      if (!compared.has(series.measured) || refusalOf(point, rules) !== undefined) continue;
      const values = point.fields.map((field) => {
        return { name: field.name, value: storedValue(point, field, rules) };
      });
      const time = toUnixNanoseconds(point.time);
      overwrites.add(
        { tags: series.key, time, fields: normalizeFieldsForComparison(values) },
        location.line,
      );
    }
  }
}

function keyOf(
  { database, policy = "" }: PointWriteDestination,
  { measurement }: LineProtocolSeries,
): string {
  return JSON.stringify([database, policy, measurement]);
}

/**
 * Returns the error that the server would report for the point, checking in the same order as the
 * server.
 */
function refusalOf(point: LineProtocolPoint, rules: MeasurementWriteValidator): string | undefined {
  const { series, fields, time } = point;
  const isTimeTag = series.tags.some(([name]) => name === "time");
  if (time.seconds < rules.oldest || (!isTimeTag && fields.length > 0)) {
    return rules.refusal(time.seconds, fields);
  }
  const what = isTimeTag ? "tag key: input tag" : "field name: input field";
  return `invalid ${what} "time" on measurement "${series.measurement}" is invalid`;
}

/** Returns the value as it will be stored. An integer written to a float field becomes a float. */
function storedValue(
  { time }: LineProtocolPoint,
  { name, value }: { readonly name: string; readonly value: unknown },
  rules: MeasurementWriteValidator,
): unknown {
  const isFloat = typeof value === "bigint" && rules.kindAt(name, time.seconds) === "float";
  return isFloat ? Number(value) : value;
}
