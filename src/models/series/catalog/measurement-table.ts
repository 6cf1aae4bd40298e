/**
 * The catalog's measurements in memory, by name and by id. After lost writes, only the measurements
 * that those had changed are read again.
 */
import { keyAfterPrefix, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import {
  fieldPrefix,
  measurementKey,
  measurementPrefix,
  parseMeasurementKey,
} from "./catalog-rows.ts";
import type { Measurement, PendingMeasurementChange } from "./measurement.ts";
import { MeasurementIdMap } from "./measurement-id-map.ts";
import type { MeasurementIdRange } from "./measurement-id-map.ts";
import { readMeasurement, readMeasurements } from "./read-measurements.ts";

export class MeasurementTable {
  /** The measurements, keyed by database id and then by name. */
  readonly #byName = new Map<number, Map<string, Measurement>>();
  readonly #byId = new MeasurementIdMap<Measurement>();
  /** The measurements that have a pending change. */
  readonly #pending = new Set<Measurement>();
  /** The keys of the measurements' own rows that were in lost writes. */
  readonly #lostKeys = new Set<Key>();
  /** The ids of the measurements whose fields were in lost writes. */
  readonly #lostIds = new Set<number>();

  get size(): number {
    return this.#byId.size;
  }

  get pending(): Measurement[] {
    return [...this.#pending];
  }

  /** Returns the measurements of a database by name. */
  of(databaseId: number): ReadonlyMap<string, Measurement> | undefined {
    return this.#byName.get(databaseId);
  }

  byId(id: number): Measurement | undefined {
    return this.#byId.get(id);
  }

  add(measurement: Measurement): void {
    const { databaseId } = measurement;
    let named = this.#byName.get(databaseId);
    if (named === undefined) this.#byName.set(databaseId, (named = new Map()));
    named.set(measurement.name, measurement);
    this.#byId.set(measurement.id, measurement);
    if (measurement.pending !== undefined) this.#pending.add(measurement);
  }

  setPending(measurement: Measurement, change: PendingMeasurementChange | undefined): void {
    measurement.pending = change;
    const isListed = change !== undefined && this.byId(measurement.id) === measurement;
    if (isListed) this.#pending.add(measurement);
    else this.#pending.delete(measurement);
  }

  remove(measurement: Measurement): void {
    this.#byName.get(measurement.databaseId)?.delete(measurement.name);
    this.#pending.delete(this.byId(measurement.id) ?? measurement);
    this.#byId.delete(measurement.id);
  }

  /** Removes the measurements of a database, which have these ids. Returns a function that undoes it. */
  removeAll(databaseId: number, ids: readonly MeasurementIdRange[]): () => void {
    const named = this.#byName.get(databaseId);
    this.#byName.delete(databaseId);
    const removed = this.#byId.extract(ids);
    const pending = this.pending.filter((each) => each.databaseId === databaseId);
    for (const each of pending) this.#pending.delete(each);
    return () => {
      for (const each of pending) this.#pending.add(each);
      if (named !== undefined) this.#byName.set(databaseId, named);
      this.#byId.restore(removed);
    };
  }

  /** Replaces all measurements. */
  load(view: ReadView, measurements = finishSteps(readMeasurements(view))): void {
    for (const each of [this.#byName, this.#byId, this.#lostKeys, this.#lostIds]) each.clear();
    this.#pending.clear();
    for (const measurement of measurements.values()) this.add(measurement);
  }

  /**
   * Takes the first key of a lost write. That is enough, because fields are deleted as a range only
   * together with their measurement's row.
   */
  noteLost(key: Key): void {
    if (key.startsWith(measurementPrefix)) this.#lostKeys.add(key);
    else if (key.startsWith(fieldPrefix)) this.#lostIds.add(readKeyU32(key, fieldPrefix.length));
  }

  reloadLost(view: ReadView): void {
    for (const id of this.#lostIds) {
      const known = this.#byId.get(id);
      if (known !== undefined) this.#lostKeys.add(measurementKey(known.databaseId, known.name));
    }
    // A key without a name begins the range that the drop of a database has deleted.
    for (const key of this.#lostKeys) {
      if (parseMeasurementKey(key)?.name !== "") continue;
      for (const [stored] of view.range(key, keyAfterPrefix(key))) this.#lostKeys.add(stored);
    }
    // All are removed first, because a lost rename has one measurement under two keys.
    for (const key of this.#lostKeys) {
      const parsed = parseMeasurementKey(key);
      if (parsed === undefined) return this.load(view);
      const known = this.of(parsed.databaseId)?.get(parsed.name);
      if (known !== undefined) this.remove(known);
    }
    for (const key of this.#lostKeys) {
      const stored = readMeasurement(view, key);
      if (stored !== undefined) this.add(stored);
    }
    this.#lostKeys.clear();
    this.#lostIds.clear();
  }
}
