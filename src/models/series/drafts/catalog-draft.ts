/**
 * The measurements and fields that a draft of points uses. It works on copies, and predicts the ids
 * of those that it creates.
 */
import { assert, AssertionError } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readIdCounters } from "../catalog/catalog.ts";
import type { Catalog, SeriesDatabase } from "../catalog/catalog.ts";
import { Measurement } from "../catalog/measurement.ts";
import type { Field } from "../catalog/measurement.ts";
import type { IngestCatalog } from "../lines/ingest-models.ts";

interface UsedMeasurement {
  readonly database: SeriesDatabase;
  readonly copy: Measurement;
  /** The catalog's measurement, if any, and the number of its fields when it was copied. */
  readonly original: Measurement | undefined;
  readonly fieldCount: number;
}

export class CatalogDraft implements IngestCatalog {
  readonly generation = 0;
  readonly #catalog: Catalog;
  readonly #firstId: number;
  readonly #used = new Map<string, UsedMeasurement>();
  #created = 0;

  constructor(catalog: Catalog, tip: ReadView) {
    this.#catalog = catalog;
    this.#firstId = readIdCounters(tip).measurement;
  }

  get used(): Iterable<UsedMeasurement> {
    return this.#used.values();
  }

  measurement(database: SeriesDatabase, name: string): Measurement | undefined {
    return this.#used.get(`${database.id} ${name}`)?.copy;
  }

  ensureMeasurement(_tx: Transaction, database: SeriesDatabase, name: string): Measurement {
    const known = this.measurement(database, name);
    if (known !== undefined) return known;
    const original = this.#catalog.measurement(database, name);
    const id = original?.id ?? this.#firstId + this.#created++;
    const copy = new Measurement({ id, databaseId: database.id, name }, {});
    copy.pending = original?.pending;
    for (const field of original?.fields ?? []) copy.setField(field);
    const fieldCount = copy.fields.length;
    this.#used.set(`${database.id} ${name}`, { database, copy, original, fieldCount });
    return copy;
  }

  createField(_tx: Transaction, copy: Measurement, named: Pick<Field, "name" | "type">): Field {
    const field = { ...named, id: copy.fields.length, isGrouped: true };
    copy.setField(field);
    return field;
  }

  setFieldType(): never {
    throw new AssertionError("A write that widens integers must not be drafted");
  }

  isValidIn(view: ReadView): boolean {
    if (this.#created > 0 && readIdCounters(view).measurement !== this.#firstId) return false;
    return [...this.used].every(({ database, copy, original, fieldCount }) => {
      if (this.#catalog.measurement(database, copy.name) !== original) return false;
      if (original === undefined) return true;
      if (original.pending !== copy.pending || original.fields.length !== fieldCount) return false;
      // Each change of a field replaces its object.
      return original.fields.every((field) => field === copy.fields[field.id]);
    });
  }

  /** Creates the new measurements and fields. The draft must be valid. */
  applyTo(tx: Transaction): void {
    for (const { database, copy, fieldCount } of this.used) {
      const measurement = this.#catalog.ensureMeasurement(tx, database, copy.name);
      assert(measurement.id === copy.id, "A measurement must get its predicted id");
      for (const field of copy.fields.slice(fieldCount))
        this.#catalog.createField(tx, measurement, field);
    }
  }
}
