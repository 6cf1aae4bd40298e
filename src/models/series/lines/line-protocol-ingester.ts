/**
 * Converts line protocol to a WriteBatch. Series, measurements and fields are looked up, or
 * created, in the same operation that stores the points.
 *
 *   line ──ordinary───▶ fast parser: key by its raw bytes, fields by their previous order
 *     └──anything else─▶ full parser (line-scan.ts): split, unescaped, validated as in InfluxDB 1.x
 *
 * The fast parser has no side effects when it declines a line, so the full parser alone handles
 * every unusual case: new fields, escapes, type conflicts, syntax errors and series over the
 * limits.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { WriteBatchBuilder } from "./batch-builder.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { FastLineParser } from "./fast-line-parser.ts";
import type { SeriesKeyResolver } from "./fast-line-parser.ts";
import type { FieldType } from "../columns/field-type.ts";
import { fieldTypeCodes, fieldTypeName, isNumberType } from "../columns/field-type.ts";
import { hashSeriesKeyBytes, SeriesKeyCache } from "./key-cache.ts";
import type { HashedSeriesKey, SeriesKeys } from "./key-cache.ts";
import { invalidUtf8Message, appendLikelyCause } from "./parse-error-hints.ts";
import { DraftKeyCache } from "./draft-key-cache.ts";
import type { IngestCatalog, IngestIndex } from "./ingest-models.ts";
import type { LineIngestInput } from "./line-ingest-input.ts";
import type { LineByteRanges, ByteSpan } from "./line-scan.ts";
import {
  asciiCodes,
  endOfLineContent,
  endOfFieldKey,
  endOfFieldValue,
  endOfLine,
  isBlank,
  parseMeasurementName,
  scanLine,
  skipWhitespace,
  binaryStringAt,
} from "./line-scan.ts";
import { timeColumnName, unescapeName, unescapeString, unescapeTag } from "./line-text.ts";
import { ShardGroupFieldLayout, MeasurementFieldLayout } from "./measurement-field-layout.ts";
import type { CachedLineField } from "./measurement-field-layout.ts";
import type { Field, Measurement } from "../catalog/measurement.ts";
import type { PointTime } from "../catalog/precision.ts";
import { FastTagParser } from "./fast-tag-parser.ts";
import { parsePointTime } from "../catalog/precision.ts";
import type { SeriesIndex } from "../index/series-index.ts";
import { isSeriesError } from "../catalog/series-error.ts";
import {
  fieldIdsInGroup,
  shardGroupAt,
  createShardGroup,
  putGroupFieldIds,
} from "../catalog/shard-groups.ts";
import { CardinalityLimiter } from "../index/cardinality-limiter.ts";
import type { CardinalityLimits } from "../index/cardinality-limiter.ts";
import type { Tag } from "../index/series-tags.ts";
import { fromBinaryString, applyTagValueRename } from "../index/series-tags.ts";
import { exportParserMetadata } from "./cached-line-parser.ts";
import type { LineParserMetadata } from "./cached-line-parser.ts";
import { percentDecodeName } from "./series-key.ts";
import { beyondRetentionMessage } from "./write-report.ts";
import { MEASUREMENT_FIELDS_MAX } from "../catalog/catalog.ts";

/** The limits of one slice of a request body. The slice ends when any of them is reached. */
export interface ParseTimeSliceLimits {
  readonly lines: number;
  readonly bytes: number;
  /** Called every few lines: returns whether the slice has taken long enough. */
  readonly isOver: () => boolean;
}

/** The number of lines between two checks of the elapsed time. */
const LINES_PER_TIME_CHECK = 64;
/**
 * The maximum number of cached shard groups over all measurements. Reaching it clears the caches.
 */
const GROUPS_MAX = 100_000;

export interface LineProtocolIngesterOptions {
  readonly catalog: Catalog;
  readonly index: SeriesIndex;
  readonly max: CardinalityLimits;
  /** The private models of a draft, and the shard's ingester, whose cache of keys it also uses. */
  readonly draft?: {
    readonly catalog: IngestCatalog;
    readonly index: IngestIndex;
    readonly shared: LineProtocolIngester;
    readonly limits: CardinalityLimiter | undefined;
  };
}

interface OpenSlice {
  readonly tx: Transaction;
  readonly source: LineIngestInput;
  readonly batch: WriteBatchBuilder;
}

export class LineProtocolIngester implements SeriesKeyResolver {
  readonly limits: CardinalityLimiter;
  readonly #catalog: IngestCatalog;
  readonly #index: IngestIndex;
  readonly #shared: LineProtocolIngester | undefined;
  readonly #keys: SeriesKeys<MeasurementFieldLayout>;
  /** Not keyed by id, because two measurements of an outdated draft can have the same id. */
  readonly #shapes = new Map<Measurement, MeasurementFieldLayout>();
  readonly #fast: FastLineParser;
  readonly #tags = new FastTagParser();
  /** The generation for which the caches are valid. Setting it to "" invalidates them. */
  #generation = "";
  #groups = 0;
  /** The number of times that a field was added to a shard group. */
  #fieldsAdded = 0;
  /** The part of a request body that the current operation is parsing. */
  #slice: OpenSlice | undefined;
  /** The start times, in seconds, of the shard groups that the current readSlice() call created. */
  #newGroups = new Set<number>();
  /** The shard groups that gained fields in the current readSlice() call. */
  readonly #changed = new Map<ShardGroupFieldLayout, Measurement>();

  constructor(options: LineProtocolIngesterOptions) {
    this.#catalog = (options.draft ?? options).catalog;
    this.#index = (options.draft ?? options).index;
    const shared = (this.#shared = options.draft?.shared);
    this.#keys =
      shared === undefined
        ? new SeriesKeyCache()
        : new DraftKeyCache(shared.#keys, {
            toDraft: (shape) => this.#counterpartOf(shape, this.#slice as OpenSlice),
            toShared: (shape) => shared.#counterpartOf(shape, this.#slice as OpenSlice),
          });
    this.#fast = new FastLineParser(this.#keys, this);
    this.limits = options.draft?.limits ?? new CardinalityLimiter(options);
  }

  /**
   * Parses lines starting at `from` into the batch, within the operation that will store it.
   * Returns the start of the next slice, which is at or past the end of the body when done.
   */
  readSlice(slice: OpenSlice, from: number, limits: ParseTimeSliceLimits): number {
    slice.batch.begin(slice.source.policy, slice.source.replacesPoints);
    return this.appendSlice(slice, from, limits);
  }

  /** Works like readSlice() for a batch that has begun, and keeps its rows. */
  appendSlice(slice: OpenSlice, from: number, limits: ParseTimeSliceLimits): number {
    this.clearStaleCaches();
    this.#shared?.clearStaleCaches();
    const { source, batch, tx } = slice;
    const { bytes, report } = source;
    const earlierRows = batch.rows;
    this.#fast.begin(source, batch);
    this.#slice = slice;
    this.#newGroups = new Set();
    this.#changed.clear();
    const stop = Math.min(bytes.length, from + limits.bytes);
    let at = from;
    for (let lines = 0; at < stop && lines < limits.lines; lines++) {
      const next = source.isForeign === true ? -1 : this.#fast.read(at);
      at = next >= 0 ? next : this.#readWithFullParser(slice, at);
      if (lines % LINES_PER_TIME_CHECK === LINES_PER_TIME_CHECK - 1 && limits.isOver()) break;
    }
    this.#slice = undefined;
    this.#tags.forget();
    report.read += this.#fast.takeParsedCount();
    report.stored += batch.rows - earlierRows;
    this.#index.flush(tx);
    for (const [{ group, ids }, measurement] of this.#changed) {
      putGroupFieldIds(tx, group, { measurement, ids });
    }
    this.limits.endSlice();
    return at;
  }

  /** A value that changes when a removal or rollback invalidates cached ids. */
  get generation(): string {
    return `${this.#catalog.generation} ${this.#index.generation}`;
  }

  /** Exports the cached metadata for lines that this writer has already parsed. */
  exportMetadata(source: LineIngestInput): LineParserMetadata {
    this.clearStaleCaches();
    return exportParserMetadata(source, this.#keys);
  }

  /** Must be called when a draft has added fields to shard groups of the measurement. */
  forgetGroups(measurement: Measurement): void {
    this.#shapes.get(measurement)?.forgetGroups();
  }

  /** Must be called before the caches are used, including those of `limits`. */
  clearStaleCaches(): void {
    const { generation } = this;
    if (generation === this.#generation) return;
    this.#generation = generation;
    this.#keys.clear();
    this.#shapes.clear();
    this.#groups = 0;
    this.limits.clear();
  }

  /** Parses one line with the full parser, and returns the start of the next line. */
  #readWithFullParser(slice: OpenSlice, from: number): number {
    const { source, batch } = slice;
    const { bytes, report } = source;
    const next = endOfLine(bytes, from, bytes.length);
    const end = endOfLineContent(bytes, from, next);
    const start = skipWhitespace(bytes, from, end);
    report.linesSeen++;
    if (start === end || bytes[start] === asciiCodes.hash) return next + 1;
    const line = bytes.subarray(start, end);
    const foreign =
      source.isForeign === true ? invalidUtf8Message(line, report.linesSeen) : undefined;
    const parts = foreign ?? scanLine(bytes, start, end);
    const time = typeof parts === "string" ? parts : parseLineTime(source, parts, end);
    if (typeof parts === "string" || typeof time === "string") {
      const reason = typeof parts === "string" ? parts : String(time);
      const text = line.toString("utf8");
      report.fault(text, foreign ?? appendLikelyCause(text, reason));
      report.noteLine({ start, end }, reason);
      return next + 1;
    }
    report.read++;
    if (source.oldest !== undefined && isBefore(time, source.oldest)) {
      report.dropBeyondRetention();
      report.noteLine({ start, end }, beyondRetentionMessage);
      return next + 1;
    }
    const entered = this.#fieldsAdded;
    const reason = this.#add(slice, parts, time);
    if (this.#fieldsAdded > entered) report.definingLines?.push(line);
    if (reason !== undefined) {
      batch.dropRow();
      report.drop(reason);
      report.noteLine({ start, end }, reason);
    }
    return next + 1;
  }

  /** Adds the point of a line, or returns why it is dropped. */
  #add(slice: OpenSlice, parts: LineByteRanges, time: PointTime): string | undefined {
    const { source, batch } = slice;
    const { bytes } = source;
    const name = parseMeasurementName(bytes, parts);
    const tags = parseLineTags(bytes, parts);
    if (tags.some(([key]) => key === timeColumnName)) {
      return `invalid tag key: input tag "time" on measurement "${fromBinaryString(name)}" is invalid`;
    }
    const fields = parseLineFields(bytes, parts.fields);
    if (fields.length === 0) {
      return `invalid field name: input field "time" on measurement "${fromBinaryString(name)}" is invalid`;
    }
    const shape = this.#shapeOf(slice, fromBinaryString(name));
    const group = this.#groupOf(slice, shape, time.seconds);
    // Validate all fields before creating any, so that a rejected point creates no fields.
    if (exceedsFields(shape.measurement, fields)) {
      return `too many fields: measurement "${fromBinaryString(name)}" can have at most ${MEASUREMENT_FIELDS_MAX}`;
    }
    for (const field of fields) {
      if (source.widensIntegers === true) this.#widenToFloat(slice, { shape, group, field });
      const known = group.find(field.raw) ?? variantInGroup(shape, group, field.raw);
      if (!acceptsType(known, field))
        return this.#typeConflictMessage(slice, { shape, group, field }, known);
    }
    for (const [place, field] of fields.entries()) {
      const slot = group.find(field.raw) ?? this.#addFieldToGroup(slice, { shape, group, field });
      // Check the type again, because an earlier field of this line may have just created the same
      // name with another type.
      if (!acceptsType(slot, field))
        return this.#typeConflictMessage(slice, { shape, group, field }, slot);
      group.order[place] = slot;
      addValue(batch, slot, field.value);
    }
    const series = this.#seriesOf(slice, shape, { key: parts.key, tags });
    if (typeof series === "string") {
      this.limits.reportDroppedPoint(source.database);
      return series;
    }
    batch.endRow({ ...time, measurementId: shape.measurement.id, seriesId: series });
    return undefined;
  }

  #shapeOf({ tx, source }: OpenSlice, name: string): MeasurementFieldLayout {
    return this.#layoutOf(this.#catalog.ensureMeasurement(tx, source.database, name));
  }

  #layoutOf(measurement: Measurement): MeasurementFieldLayout {
    let shape = this.#shapes.get(measurement);
    if (shape === undefined) {
      this.#shapes.set(measurement, (shape = new MeasurementFieldLayout(measurement)));
    }
    return shape;
  }

  /**
   * Returns the measurement's fields in the shard group of `second`, creating the group if needed.
   */
  #groupOf(
    { tx, source }: OpenSlice,
    shape: MeasurementFieldLayout,
    second: number,
  ): ShardGroupFieldLayout {
    if (!shape.selectGroup(source.policy.id, second)) {
      const known = shardGroupAt(tx, source.policy.id, second);
      const group = known ?? createShardGroup(tx, source.policy, second);
      if (known === undefined) this.#newGroups.add(group.from);
      shape.add(new ShardGroupFieldLayout(group, fieldIdsInGroup(tx, group, shape.measurement)));
      if (++this.#groups >= GROUPS_MAX) this.#generation = "";
      // Invalidate the caches if the operation is undone, because the shard group may then no
      // longer exist.
      tx.onUndone(() => (this.#generation = ""));
    }
    return shape.current as ShardGroupFieldLayout;
  }

  /**
   * Sets the type of an integer field to float if the line has a float for it, as SET TYPE does. A
   * type that a user has set is kept, and so is a field whose other values are not all numbers.
   */
  #widenToFloat(slice: OpenSlice, { shape, group, field }: FieldInGroup): void {
    if (field.type !== fieldTypeCodes.float) return;
    const { measurement } = shape;
    const known = group.find(field.raw) ?? variantInGroup(shape, group, field.raw);
    if (acceptsType(known, field)) return;
    const forms = measurement.variantsOf(fromBinaryString(unescapeName(field.raw)));
    const [newest] = forms;
    if (newest === undefined || !forms.every(({ type }) => isNumberType(type))) return;
    const canWiden = newest.isSet !== true && measurement.fields.length < MEASUREMENT_FIELDS_MAX;
    if (!canWiden && newest.type !== field.type) return;
    this.#catalog.setFieldType(slice.tx, measurement, { field: newest, type: field.type });
    // The caches are cleared only before the next slice, so replace the cached integer variant.
    this.#addFieldToGroup(slice, { shape, group, field });
    group.order.length = 0;
  }

  #typeConflictMessage(
    { source }: OpenSlice,
    { shape, group, field }: FieldInGroup,
    known: FieldVariant | undefined,
  ): string {
    const { measurement } = shape;
    const { type } = field;
    const knownType = known?.type ?? type;
    const input = `input field "${fromBinaryString(unescapeName(field.raw))}"`;
    const context = `${input} on measurement "${measurement.name}"`;
    const name = fieldTypeName(type);
    const knownName = fieldTypeName(knownType);
    // A type conflict in a new shard group can fail the whole write. Exempt conflicts between
    // numeric types, because mixing integers and floats is common.
    const areNumbers = isNumberType(type) && isNumberType(knownType);
    const isSet = measurement.fields[known?.id ?? -1]?.isSet === true;
    if (!areNumbers && !isSet && this.#newGroups.has(group.group.from)) {
      const detail = `${context} is type ${knownName} and type ${name}`;
      source.report.torn ??= { detail, newGroups: this.#newGroups };
    }
    return `field type conflict: ${context} is type ${name}, already exists as type ${knownName}`;
  }

  /**
   * Returns the parser's cache entry of a field in a shard group, adding the field to the group if
   * necessary.
   */
  #addFieldToGroup({ tx }: OpenSlice, { shape, group, field }: FieldInGroup): CachedLineField {
    const { measurement } = shape;
    const name = fromBinaryString(unescapeName(field.raw));
    const { type } = field;
    let form =
      variantInGroup(shape, group, field.raw) ??
      measurement.variantsOf(name).find((each) => each.type === type);
    if (form === undefined) {
      form = this.#catalog.createField(tx, measurement, { name, type });
    }
    if (!group.ids.has(form.id)) {
      group.ids.add(form.id);
      this.#fieldsAdded++;
      this.#changed.set(group, measurement);
      tx.onUndone(() => (this.#generation = ""));
    }
    return group.remember(field.raw, form);
  }

  /** Implements `SeriesKeyResolver`: returns the cached field layout of a measurement. */
  shapeOf({ database }: LineIngestInput, name: string): MeasurementFieldLayout | undefined {
    const measurement = this.#catalog.measurement(database, fromBinaryString(name));
    return measurement === undefined ? undefined : this.#shapes.get(measurement);
  }

  /** Implements `SeriesKeyResolver`: finds or creates the series of a key, or returns -1. */
  seriesOf(key: HashedSeriesKey, shape: MeasurementFieldLayout, tagsStart: number): number {
    const slice = this.#slice as OpenSlice;
    const tags = this.#tags.read(slice.source.bytes, tagsStart, key.end);
    if (tags === undefined) return -1;
    const series = this.#ensure(slice, shape, tags);
    if (typeof series === "string") return -1;
    this.#keys.add(key, { measurement: shape, seriesId: series });
    return series;
  }

  /** Returns the layout for another ingester's measurement, if a key means the same series in both. */
  #counterpartOf(
    { measurement: { id, name, pending } }: MeasurementFieldLayout,
    { source }: OpenSlice,
  ): MeasurementFieldLayout | undefined {
    const own = this.#catalog.measurement(source.database, name);
    return own?.id === id && own.pending === pending ? this.#layoutOf(own) : undefined;
  }

  /** Returns the id of the series, or the reason why it cannot be created. */
  #seriesOf(
    slice: OpenSlice,
    shape: MeasurementFieldLayout,
    { key, tags }: { readonly key: ByteSpan; readonly tags: readonly Tag[] },
  ): number | string {
    const { bytes, database } = slice.source;
    const seed = database.id;
    const hashed = {
      bytes,
      ...key,
      hash: hashSeriesKeyBytes(bytes, key.start, { end: key.end, seed }),
    };
    const known = this.#keys.find(hashed);
    if (known === shape) return this.#keys.seriesId;
    const series = this.#ensure(slice, shape, tags);
    if (known === undefined && typeof series === "number") {
      this.#keys.add(hashed, { measurement: shape, seriesId: series });
    }
    return series;
  }

  #ensure(
    { tx, source }: OpenSlice,
    { measurement }: MeasurementFieldLayout,
    tags: readonly Tag[],
  ): number | string {
    const { pending } = measurement;
    // While a tag value is being renamed, write to the series with the new value, because the old
    // series are being copied and must not change.
    const wanted = pending?.kind === "rename value" ? applyTagValueRename(tags, pending) : tags;
    const found = this.#index.lookUp(tx, measurement.id, wanted);
    if (typeof found === "number") return found;
    const context = { view: tx, database: source.database, measurement };
    source.report.newSeries++;
    return this.limits.refusal(context, found) ?? this.#index.create(tx, found);
  }
}

/** A field of a line, with its name still escaped and its value parsed. */
export interface LineField {
  readonly raw: string;
  readonly type: FieldType;
  readonly value: number | bigint | string | boolean;
}

interface FieldInGroup {
  readonly shape: MeasurementFieldLayout;
  readonly group: ShardGroupFieldLayout;
  readonly field: LineField;
}

/** The properties of a field variant that determine which values it accepts. */
type FieldVariant = Pick<Field, "id" | "type">;

/** Returns the field variant that a shard group uses, or undefined if its type is not fixed yet. */
function variantInGroup(
  { measurement }: MeasurementFieldLayout,
  group: ShardGroupFieldLayout,
  raw: string,
): Field | undefined {
  const forms = measurement.variantsOf(fromBinaryString(unescapeName(raw)));
  return forms.find(({ id, isSet }) => isSet === true || group.ids.has(id));
}

function exceedsFields(measurement: Measurement, fields: readonly LineField[]): boolean {
  const remainingCapacity = MEASUREMENT_FIELDS_MAX - measurement.fields.length;
  if (fields.length <= remainingCapacity) return false;
  const isNew = ({ raw }: LineField): boolean => {
    return measurement.field(fromBinaryString(unescapeName(raw))) === undefined;
  };
  return fields.filter(isNew).length > remainingCapacity;
}

/** Returns whether a field accepts a value's type. Float fields also accept integers. */
function acceptsType(known: FieldVariant | undefined, { type }: LineField): boolean {
  if (known === undefined || known.type === type) return true;
  return known.type === fieldTypeCodes.float && isNumberType(type);
}

function addValue(
  batch: WriteBatchBuilder,
  { id, type }: CachedLineField,
  value: LineField["value"],
): void {
  if (typeof value === "string") batch.addText(id, value);
  else if (typeof value === "bigint" && type !== fieldTypeCodes.float)
    batch.addInteger(id, value, type);
  else batch.addNumber(id, type, Number(value));
}

function typeOf(value: LineField["value"]): FieldType {
  switch (typeof value) {
    case "number":
      return fieldTypeCodes.float;
    case "bigint":
      return fieldTypeCodes.integer;
    case "string":
      return fieldTypeCodes.string;
    default:
      return fieldTypeCodes.boolean;
  }
}

/** Returns the unescaped tags of a line as binary strings. */
export function parseLineTags(bytes: Buffer, { tags, isEncoded }: LineByteRanges): Tag[] {
  const nameAt = ({ start, end }: ByteSpan): string => {
    const name = unescapeTag(binaryStringAt(bytes, start, end));
    return isEncoded ? percentDecodeName(name) : name;
  };
  return tags.map(({ key, value }) => [nameAt(key), nameAt(value)]);
}

/** Parses the fields of a line, skipping any field named "time". */
export function parseLineFields(bytes: Buffer, { start, end }: ByteSpan): LineField[] {
  const fields: LineField[] = [];
  for (let at = start; at < end;) {
    const keyEnd = endOfFieldKey(bytes, at, end);
    const valueEnd = endOfFieldValue(bytes, keyEnd + 1, end);
    const raw = binaryStringAt(bytes, at, keyEnd);
    at = valueEnd + 1;
    if (keyEnd + 1 < valueEnd && unescapeName(raw) !== timeColumnName) {
      const value = valueOf(bytes, keyEnd + 1, valueEnd);
      const type =
        bytes[valueEnd - 1] === asciiCodes.lowerU ? fieldTypeCodes.unsigned : typeOf(value);
      fields.push({ raw, type, value });
    }
  }
  return fields;
}

/** Parses a field value that scanLine() has already validated. */
function valueOf(bytes: Buffer, start: number, end: number): LineField["value"] {
  const first = bytes[start] as number;
  if (first === asciiCodes.quote) return unescapeString(bytes.toString("utf8", start + 1, end - 1));
  if (first === asciiCodes.minus || first === asciiCodes.dot || first <= asciiCodes.nine) {
    const last = bytes[end - 1];
    if (last === asciiCodes.lowerI || last === asciiCodes.lowerU)
      return BigInt(binaryStringAt(bytes, start, end - 1));
    return Number(binaryStringAt(bytes, start, end));
  }
  return first === asciiCodes.lowerT || first === asciiCodes.upperT;
}

/** Returns the time of a line, or an error message. */
export function parseLineTime(
  source: Pick<LineIngestInput, "bytes" | "defaultTime" | "precision">,
  { time }: LineByteRanges,
  end: number,
): PointTime | string {
  if (time.start === time.end) return source.defaultTime(end);
  const { bytes } = source;
  try {
    const found = parsePointTime(binaryStringAt(bytes, time.start, time.end), source.precision);
    return isBlank(bytes, time.end, end) ? found : "point is invalid";
  } catch (error) {
    if (isSeriesError(error)) return error.message;
    throw error;
  }
}

function isBefore(a: PointTime, b: PointTime): boolean {
  return a.seconds === b.seconds ? a.nanos < b.nanos : a.seconds < b.seconds;
}
