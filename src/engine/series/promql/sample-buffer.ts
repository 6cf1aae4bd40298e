/**
 * Converts points to the samples of one label set, in arrays that are reused for the next one.
 * Points have nanoseconds and samples milliseconds, so the points of one millisecond become one
 * sample: deltas are combined, and otherwise the last point wins.
 */
import type { Steps } from "../../../base/steps.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import { endsStep } from "../../../influxql/select/plan/pacer.ts";
import type { SerializedPoints } from "../../../influxql/shard-point-reader.ts";
import { parseNonFinite } from "../../../models/series/catalog/metric-mapping.ts";
import type { Column } from "../../../models/series/columns/column.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { SampleSeries } from "../../../promql/sample-source.ts";

const HOUR_MS = 3_600_000;
const MILLISECOND_NS = 1_000_000;
const SAMPLE_BYTES = 17;

type Combiner = (earlier: number, later: number) => number;

export class SampleBuffer {
  length = 0;
  readonly #memory: MemoryAccount;
  #times = new Float64Array(0);
  #values = new Float64Array(0);
  /** All flags at or after `length` are 0. */
  #stale = new Uint8Array(0);
  #hasMarkers = false;
  #combine: Combiner | undefined;

  constructor(memory: MemoryAccount) {
    this.#memory = memory;
  }

  reset(combine?: Combiner): void {
    if (this.#hasMarkers) this.#stale.fill(0, 0, this.length);
    this.length = 0;
    this.#hasMarkers = false;
    this.#combine = combine;
  }

  /** Appends points that are later than the earlier ones, with the columns of FoundMetric.spec. */
  append(points: SerializedPoints): void {
    const { startHour, offsets, columns } = points;
    const [finite, nonFinite, stale] = columns;
    this.#reserve(this.length + offsets.length);
    if (finite !== undefined && finite.present === undefined && this.#appendWhole(points, finite))
      return;
    for (let row = 0; row < offsets.length; row++) {
      const time = startHour * HOUR_MS + Math.floor((offsets[row] as number) / MILLISECOND_NS);
      const value =
        (valueAt(finite, row) as number | undefined) ?? parseNonFinite(valueAt(nonFinite, row));
      if (value !== undefined) this.#push(time, value, 0);
      else if (valueAt(stale, row) === 1) this.#push(time, Number.NaN, 1);
    }
  }

  /** Replaces the contents with the samples of two buffers. At equal times `later` is the later. */
  *merge(earlier: SampleBuffer, later: SampleBuffer): Steps<void> {
    this.reset(later.#combine);
    const total = earlier.length + later.length;
    this.#reserve(total);
    for (let left = 0, right = 0; left + right < total;) {
      const takesEarlier =
        right === later.length ||
        (left < earlier.length &&
          (earlier.#times[left] as number) <= (later.#times[right] as number));
      const from = takesEarlier ? earlier : later;
      const at = takesEarlier ? left++ : right++;
      this.#push(from.#times[at] as number, from.#values[at] as number, from.#stale[at] as number);
      if (endsStep(left + right)) yield;
    }
  }

  /** Returns views that are valid until the buffer is changed. */
  toSeries(labels: Labels, isDelta: boolean): SampleSeries {
    const times = this.#times.subarray(0, this.length);
    const values = this.#values.subarray(0, this.length);
    if (!this.#hasMarkers) return { labels, times, values, isDelta };
    return { labels, times, values, isDelta, stale: this.#stale.subarray(0, this.length) };
  }

  /** The fast path for points that all have a value. Fails if two share a millisecond. */
  #appendWhole({ startHour, offsets }: SerializedPoints, column: Column): boolean {
    const times = this.#times;
    const start = startHour * HOUR_MS;
    const { length } = this;
    let previous = length === 0 ? -Infinity : (times[length - 1] as number);
    for (let row = 0; row < offsets.length; row++) {
      const time = start + Math.floor((offsets[row] as number) / MILLISECOND_NS);
      if (time === previous) return false;
      times[length + row] = previous = time;
    }
    this.#values.set(column.values as Float64Array, length);
    this.length += offsets.length;
    return true;
  }

  #push(time: number, value: number, stale: number): void {
    const isRepeat = this.length > 0 && this.#times[this.length - 1] === time;
    const at = isRepeat ? this.length - 1 : this.length++;
    if (isRepeat && this.#combine !== undefined && this.#stale[at] === 0) {
      if (stale === 0) this.#values[at] = this.#combine(this.#values[at] as number, value);
      return;
    }
    this.#times[at] = time;
    this.#values[at] = value;
    this.#stale[at] = stale;
    if (stale === 1) this.#hasMarkers = true;
  }

  #reserve(count: number): void {
    if (count <= this.#times.length) return;
    const capacity = Math.max(count, 2 * this.#times.length);
    this.#memory.hold((capacity - this.#times.length) * SAMPLE_BYTES);
    this.#times = copyInto(new Float64Array(capacity), this.#times);
    this.#values = copyInto(new Float64Array(capacity), this.#values);
    this.#stale = copyInto(new Uint8Array(capacity), this.#stale);
  }
}

function valueAt(column: Column | undefined, row: number): unknown {
  return column === undefined || column.present?.[row] === 0 ? undefined : column.values[row];
}

function copyInto<T extends Float64Array | Uint8Array>(larger: T, old: T): T {
  larger.set(old);
  return larger;
}
