/** An in-memory data source for query tests, which is filled with line protocol. */
import { asOneStep } from "../../../src/base/steps.ts";
import type { Steps } from "../../../src/base/steps.ts";
import type { TagEntries } from "../../../src/models/series/index/tag-entries.ts";
import type { Column } from "../../../src/models/series/columns/column.ts";
import type { FieldType } from "../../../src/models/series/columns/field-type.ts";
import { fieldTypeCodes } from "../../../src/models/series/columns/field-type.ts";
import type {
  PointBatch,
  ScanRange,
  SeriesLocation,
} from "../../../src/models/series/columns/series-scan.ts";
import {
  windowOffsetFromNs,
  windowStartHourFromNs,
} from "../../../src/models/series/catalog/series-time.ts";
import { wrapToInt64 } from "../../../src/influxql/functions/int64.ts";
import type { FieldValue } from "../../../src/influxql/functions/point-stream-transform.ts";
import type {
  FieldInfo,
  MeasurementInfo,
  SelectDataSource,
  Tags,
} from "../../../src/influxql/select-data-source.ts";
import { QueryError } from "../../../src/influxql/select/compile/query-error.ts";

interface MemorySeries {
  readonly id: number;
  readonly tags: Tags;
  /** Maps each timestamp to its values, keyed by field id. */
  readonly points: Map<bigint, Map<number, FieldValue>>;
}

interface MemoryMeasurement extends MeasurementInfo {
  readonly fields: FieldInfo[];
  readonly tagKeys: string[];
  readonly series: Map<string, MemorySeries>;
}

const WINDOW_HOURS = 168;
/** The number of points per batch. It is low so that even small tests span several batches. */
const BATCH_POINTS = 5;

export class MemorySelectData implements SelectDataSource {
  readonly #policies = new Map<string, number>();
  readonly #measurements = new Map<string, MemoryMeasurement>();
  readonly #series = new Map<number, MemorySeries>();

  /** Creates a retention policy. The first policy of a database becomes its default. */
  addPolicy(database: string, policy: string): void {
    const id = this.#policies.size + 1;
    this.#policies.set(`${database}.${policy}`, id);
    if (!this.#policies.has(`${database}.`)) this.#policies.set(`${database}.`, id);
  }

  /** Writes lines without escapes: name,tag=v field=1i,other="x" time. */
  write(database: string, policy: string, lines: string): void {
    const policyId = this.policyId(database, policy);
    for (const line of lines.split("\n")) {
      const match = /^(\S+) ((?:[^"\s]|"[^"]*")+) (-?\d+)$/.exec(line.trim());
      if (match === null) continue;
      const [, key = "", fields = "", time = "0"] = match;
      const [name = "", ...tagTexts] = key.split(",");
      const tags = tagTexts.map(pair).toSorted(([a], [b]) => (a < b ? -1 : 1));
      this.#put(this.#ensure(policyId, name), tags, { fields, time: BigInt(time) });
    }
  }

  #ensure(policyId: number, name: string): MemoryMeasurement {
    const key = `${policyId}.${name}`;
    let found = this.#measurements.get(key);
    if (found === undefined) {
      const measurementId = this.#measurements.size + 1;
      found = { policyId, measurementId, name, fields: [], tagKeys: [], series: new Map() };
      this.#measurements.set(key, found);
    }
    return found;
  }

  #put(
    measurement: MemoryMeasurement,
    tags: Tags,
    point: { readonly fields: string; readonly time: bigint },
  ): void {
    const key = JSON.stringify(tags);
    let series = measurement.series.get(key);
    if (series === undefined) {
      series = { id: this.#series.size + 1, tags, points: new Map() };
      measurement.series.set(key, series);
      this.#series.set(series.id, series);
      for (const [tag] of tags) {
        if (!measurement.tagKeys.includes(tag)) measurement.tagKeys.push(tag);
      }
    }
    const values = series.points.get(point.time) ?? new Map<number, FieldValue>();
    series.points.set(point.time, values);
    for (const [, name = "", text = ""] of point.fields.matchAll(/([^=,]+)=("[^"]*"|[^,]+)/g)) {
      const { value, type } = readValue(text);
      let field = measurement.fields.find((each) => each.name === name);
      if (field === undefined) {
        field = { name, id: measurement.fields.length, type };
        measurement.fields.push(field);
      }
      if (field.type === type) values.set(field.id, value);
    }
  }

  policyId(database: string, policy: string): number {
    const id = this.#policies.get(`${database}.${policy}`);
    if (id !== undefined) return id;
    if (!this.#policies.has(`${database}.`)) {
      throw new QueryError(`database not found: ${database}`);
    }
    throw new QueryError(`retention policy not found: ${policy}`);
  }

  measurementNames(policyId: number, matches: (name: string) => boolean): Steps<string[]> {
    const all = [...this.#measurements.values()].filter((each) => each.policyId === policyId);
    const names = all.map(({ name }) => name);
    return asOneStep(() => names.filter(matches).toSorted());
  }

  measurement(policyId: number, name: string): MemoryMeasurement | undefined {
    return this.#measurements.get(`${policyId}.${name}`);
  }

  allSeries(measurement: MeasurementInfo): Steps<Uint32Array> {
    return asOneStep(() => this.#idsOf(measurement));
  }

  seriesWithTag(measurement: MeasurementInfo, key: string, value: string): Steps<Uint32Array> {
    return asOneStep(() => this.#idsWithTag(measurement, key, value));
  }

  #idsOf(measurement: MeasurementInfo): Uint32Array {
    const found = this.#measurements.get(`${measurement.policyId}.${measurement.name}`);
    return Uint32Array.from([...(found?.series.values() ?? [])].map(({ id }) => id)).sort();
  }

  #idsWithTag(measurement: MeasurementInfo, key: string, value: string): Uint32Array {
    return this.#idsOf(measurement).filter((id) =>
      this.tagsOf(measurement, id).some(([tag, text]) => tag === key && text === value),
    );
  }

  *tagValues(measurement: MeasurementInfo, key: string): TagEntries {
    const values = new Set<string>();
    for (const id of this.#idsOf(measurement)) {
      for (const [tag, value] of this.tagsOf(measurement, id)) if (tag === key) values.add(value);
    }
    for (const value of values) {
      yield { value, series: () => this.#idsWithTag(measurement, key, value) };
      yield;
    }
  }

  tagsOf(_measurement: MeasurementInfo, seriesId: number): Tags {
    return this.#series.get(seriesId)?.tags ?? [];
  }

  *scan(
    place: SeriesLocation,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Iterable<PointBatch> {
    const series = this.#series.get(place.seriesId);
    const times = [...(series?.points.keys() ?? [])]
      .filter((time) => time >= range.from && time <= range.to)
      .sort((a, b) => (a < b ? -1 : 1));
    const batches: MemoryBatch[] = [];
    const types = [...this.#measurements.values()].find(
      ({ measurementId }) => measurementId === place.measurementId,
    )?.fields;
    for (let from = 0; from < times.length;) {
      const startHour = windowStartHourFromNs(times[from] ?? 0n, WINDOW_HOURS);
      let to = from + 1;
      while (
        to < times.length &&
        to - from < BATCH_POINTS &&
        windowStartHourFromNs(times[to] ?? 0n, WINDOW_HOURS) === startHour
      ) {
        to += 1;
      }
      const points = times.slice(from, to).map((time) => ({
        offset: windowOffsetFromNs(startHour, time),
        values: series?.points.get(time) ?? new Map<number, FieldValue>(),
      }));
      batches.push(
        new MemoryBatch(
          startHour,
          points,
          fieldIds.map((id) => ({ id, type: types?.[id]?.type ?? fieldTypeCodes.float })),
        ),
      );
      from = to;
    }
    yield* range.descending === true ? batches.toReversed() : batches;
  }
}

function pair(text: string): readonly [string, string] {
  const [key = "", value = ""] = text.split("=");
  return [key, value];
}

function readValue(text: string): { value: FieldValue; type: FieldType } {
  if (text.startsWith('"')) return { value: text.slice(1, -1), type: fieldTypeCodes.string };
  if (/^-?\d+[iu]$/.test(text)) {
    return { value: wrapToInt64(BigInt(text.slice(0, -1))), type: fieldTypeCodes.integer };
  }
  if (/^[tf]/i.test(text)) return { value: /^t/i.test(text), type: fieldTypeCodes.boolean };
  return { value: Number(text), type: fieldTypeCodes.float };
}

class MemoryBatch implements PointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly #points: readonly { offset: number; values: Map<number, FieldValue> }[];
  readonly #fields: readonly { id: number; type: FieldType }[];

  constructor(
    startHour: number,
    points: readonly { offset: number; values: Map<number, FieldValue> }[],
    fields: readonly { id: number; type: FieldType }[],
  ) {
    this.startHour = startHour;
    this.count = points.length;
    this.firstOffset = points[0]?.offset ?? 0;
    this.lastOffset = points.at(-1)?.offset ?? 0;
    this.#points = points;
    this.#fields = fields;
  }

  offsets(): Float64Array {
    return Float64Array.from(this.#points, ({ offset }) => offset);
  }

  column(field: number): Column | undefined {
    const { id = -1, type } = this.#fields[field] ?? {};
    const values = this.#points.map((point) => point.values.get(id));
    if (type === undefined || values.every((value) => value === undefined)) return undefined;
    const present = Uint8Array.from(values, (value) => (value === undefined ? 0 : 1));
    switch (type) {
      case fieldTypeCodes.float:
        return { type, values: Float64Array.from(values, (value) => Number(value ?? 0)), present };
      case fieldTypeCodes.integer: {
        const isWide = values.some((value) => typeof value === "bigint");
        const numbers = isWide
          ? BigInt64Array.from(values, (value) => BigInt(value ?? 0))
          : Float64Array.from(values, (value) => Number(value ?? 0));
        return { type, values: numbers, present };
      }
      case fieldTypeCodes.unsigned:
        return { type, values: BigUint64Array.from(values, (each) => BigInt(each ?? 0)), present };
      case fieldTypeCodes.string:
        return { type, values: values.map((value) => String(value ?? "")), present };
      case fieldTypeCodes.boolean:
        return { type, values: Uint8Array.from(values, (value) => Number(value ?? 0)), present };
    }
  }

  summary(): undefined {
    return undefined;
  }
}
