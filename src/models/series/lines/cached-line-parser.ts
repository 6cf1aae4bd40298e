/**
 * Parses line protocol in a process that has neither the catalog nor the index. It uses metadata
 * copied from a LineProtocolIngester's cache, and declines any line that this metadata does not
 * cover.
 */
import { Measurement } from "../catalog/measurement.ts";
import type { ShardGroup } from "../catalog/shard-groups.ts";
import type { FieldType } from "../columns/field-type.ts";
import type { WriteBatchBuilder } from "./batch-builder.ts";
import { FastLineParser } from "./fast-line-parser.ts";
import { hashSeriesKeyBytes, SeriesKeyCache } from "./key-cache.ts";
import type { SeriesKeys } from "./key-cache.ts";
import { asciiCodes } from "./line-scan.ts";
import type { LineIngestInput } from "./line-ingest-input.ts";
import { ShardGroupFieldLayout, MeasurementFieldLayout } from "./measurement-field-layout.ts";

/** The maximum number of shard groups exported per measurement, around the one written last. */
const EXPORTED_GROUPS_MAX = 32;

/**
 * Series and field metadata from a LineProtocolIngester's cache, in a form that can be sent to a
 * process.
 */
export interface LineParserMetadata {
  readonly databaseId: number;
  readonly series: readonly (readonly [key: string, seriesId: number, measurementId: number])[];
  readonly groups: readonly GroupMetadata[];
}

interface GroupMetadata {
  readonly measurementId: number;
  readonly group: ShardGroup;
  readonly fields: readonly (readonly [raw: string, id: number, type: FieldType])[];
}

/** Exports the cached metadata of the series that occur in `source`. */
export function exportParserMetadata(
  source: LineIngestInput,
  keys: SeriesKeys<MeasurementFieldLayout>,
): LineParserMetadata {
  const { bytes, database, policy } = source;
  const series = new Map<number, LineParserMetadata["series"][number]>();
  const shapes = new Set<MeasurementFieldLayout>();
  for (let start = 0; start < bytes.length;) {
    const end = endOfKey(bytes, start);
    const hash = hashSeriesKeyBytes(bytes, start, { end, seed: database.id });
    const shape = keys.find({ bytes, start, end, hash });
    if (shape !== undefined) {
      const key = bytes.toString("latin1", start, end);
      series.set(keys.seriesId, [key, keys.seriesId, shape.measurement.id]);
      shapes.add(shape);
    }
    // A newline inside a quoted string is harmless here: the text after it is just a cache miss.
    start = bytes.indexOf(asciiCodes.newline, end) + 1 || bytes.length;
  }
  const groups = [...shapes].flatMap((shape) => groupsOf(shape, policy.id));
  return { databaseId: database.id, series: [...series.values()], groups };
}

function groupsNear({ groups, current }: MeasurementFieldLayout): ShardGroupFieldLayout[] {
  const first = Math.max(
    0,
    groups.indexOf(current as ShardGroupFieldLayout) - EXPORTED_GROUPS_MAX / 2,
  );
  return groups.slice(first, first + EXPORTED_GROUPS_MAX);
}

function groupsOf(shape: MeasurementFieldLayout, policyId: number) {
  const { measurement } = shape;
  return groupsNear(shape).flatMap(({ group, slots }): GroupMetadata[] => {
    const fields = Array.from(slots, ([raw, { id, type }]) => [raw, id, type] as const);
    return group.policyId === policyId ? [{ measurementId: measurement.id, group, fields }] : [];
  });
}

function endOfKey(bytes: Buffer, start: number): number {
  let end = bytes.indexOf(asciiCodes.space, start);
  while (end > 0 && bytes[end - 1] === asciiCodes.backslash)
    end = bytes.indexOf(asciiCodes.space, end + 1);
  return end < 0 ? bytes.length : end;
}

export class CachedLineParser {
  readonly #keys = new SeriesKeyCache<MeasurementFieldLayout>();
  readonly #shapes = new Map<number, MeasurementFieldLayout>();
  readonly #fast = new FastLineParser(this.#keys, { shapeOf: () => undefined, seriesOf: () => -1 });
  /** The number of cached shard groups, summed over all measurements. */
  groupCount = 0;

  loadMetadata({ databaseId, series, groups }: LineParserMetadata): void {
    for (const { measurementId, group, fields } of groups) {
      const shape = this.#shapeOf(measurementId, databaseId);
      if (!shape.selectGroup(group.policyId, group.from)) {
        shape.add(new ShardGroupFieldLayout(group, []));
        this.groupCount++;
      }
      for (const [raw, id, type] of fields) {
        shape.current?.ids.add(id);
        if (shape.current?.find(raw) === undefined) shape.current?.remember(raw, { id, type });
      }
    }
    for (const [text, seriesId, measurementId] of series) {
      const bytes = Buffer.from(text, "latin1");
      const end = bytes.length;
      const key = {
        bytes,
        start: 0,
        end,
        hash: hashSeriesKeyBytes(bytes, 0, { end, seed: databaseId }),
      };
      if (this.#keys.find(key) !== undefined) continue;
      this.#keys.add(key, { measurement: this.#shapeOf(measurementId, databaseId), seriesId });
    }
  }

  /** Parses up to `part.lines` lines. Returns the start of the next line, or -1 on a cache miss. */
  read(
    source: LineIngestInput,
    batch: WriteBatchBuilder,
    part: { from: number; lines: number },
  ): number {
    batch.begin(source.policy, source.replacesPoints);
    this.#fast.begin(source, batch);
    let at = part.from;
    for (let lines = 0; at >= 0 && at < source.bytes.length && lines < part.lines; lines++) {
      const next = this.#fast.read(at);
      at = next >= 0 ? next : this.#readByOtherGroups(source, at);
    }
    source.report.read += this.#fast.takeParsedCount();
    source.report.stored += batch.rows;
    return at;
  }

  /**
   * Retries a line with nearby shard groups. Fields precede the timestamp, so the first attempt had
   * to assume the previous line's group.
   */
  #readByOtherGroups({ bytes, database }: LineIngestInput, start: number): number {
    const end = endOfKey(bytes, start);
    const hash = hashSeriesKeyBytes(bytes, start, { end, seed: database.id });
    const shape = this.#keys.find({ bytes, start, end, hash });
    if (shape === undefined) return -1;
    for (const group of groupsNear(shape)) {
      shape.current = group;
      const next = this.#fast.read(start);
      if (next >= 0) return next;
    }
    return -1;
  }

  #shapeOf(id: number, databaseId: number): MeasurementFieldLayout {
    let shape = this.#shapes.get(id);
    if (shape === undefined) {
      shape = new MeasurementFieldLayout(new Measurement({ id, databaseId, name: "" }, {}));
      this.#shapes.set(id, shape);
    }
    return shape;
  }
}
