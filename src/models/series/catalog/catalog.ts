/**
 * The catalog of time-series databases, retention policies, measurements and fields. It is stored
 * in rows (catalog-rows.ts) and mirrored in memory as of the tip (the newest state). Names must
 * match exactly, and error messages are those of InfluxDB 1.x.
 *
 * Removing a measurement or a database removes only catalog rows. The caller must remove the index
 * rows (SeriesIndex.removeMeasurement) and the stored points in the same operation.
 */
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DerivedState, Rebuild } from "../../../shard/shard-options.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { DatabaseTable } from "./database-table.ts";
import { deleteMeasurementRows } from "./delete-measurement-rows.ts";
import type { Steps } from "../../../base/steps.ts";
import type { CatalogIdCounters, DatabaseRow, MeasurementRow } from "./catalog-rows.ts";
import {
  catalogIdCountersKey,
  databaseKey,
  catalogPrefix,
  databasePrefix,
  fieldKey,
  measurementFieldsPrefix,
  encodeJsonBytes,
  measurementKey,
  prefixUpperBound,
  decodeJsonBytes,
} from "./catalog-rows.ts";
import type { FieldType } from "../columns/field-type.ts";
import type { UnitAndDescription, Field, PendingMeasurementChange } from "./measurement.ts";
import { Measurement } from "./measurement.ts";
import { idRangesOf } from "./measurement-id-map.ts";
import type { MeasurementIdRange } from "./measurement-id-map.ts";
import { MeasurementTable } from "./measurement-table.ts";
import { readMeasurements } from "./read-measurements.ts";
import type { PolicySpec, RetentionPolicy } from "./retention-policy.ts";
import {
  applyPolicyAlteration,
  checkDatabaseOrPolicyName,
  checkNameLength,
  policyMatchesSpec,
  buildRetentionPolicy,
  policyOfRow,
  rowOfPolicy,
} from "./retention-policy.ts";
import type { TimeWindowId } from "./rows.ts";
import { databaseNotFoundError, policyNotFoundError, seriesError } from "./series-error.ts";
import {
  removeGroupFieldIds,
  shardGroupsBetween,
  hasShardGroups,
  createLegacyShardGroups,
  removeShardGroup,
  removePolicyShardGroups,
} from "./shard-groups.ts";
import { HOUR_SECONDS } from "./series-time.ts";

/** Limits on the size of the catalog, which is held in memory. */
export const DATABASES_MAX = 10_000;
export const MEASUREMENTS_MAX = 1_000_000;
export const MEASUREMENT_FIELDS_MAX = 65_535;

/** An immutable description of a database. Every change creates a new object. */
export interface SeriesDatabase {
  readonly id: number;
  readonly name: string;
  /** The name of the default policy, which is kept even if that policy is dropped. */
  readonly defaultPolicy: string;
  /** The retention policies, in creation order. */
  readonly policies: readonly RetentionPolicy[];
}

export class Catalog implements DerivedState {
  readonly rowPrefix = catalogPrefix;
  readonly #databases = new DatabaseTable<SeriesDatabase>();
  readonly #measurements = new MeasurementTable();
  #generation = 0;
  #hasGroups = false;

  /**
   * Loads the catalog. The caller attaches it to the shard so that it is rebuilt after a rollback.
   */
  constructor(view: ReadView, measurements?: Map<number, Measurement>) {
    this.load(view, measurements);
  }

  /** A counter that changes on every removal, rename or rollback, which invalidates cached ids. */
  get generation(): number {
    return this.#generation;
  }

  /** Like `generation`, but it also changes when a database or policy is created or altered. */
  get namesVersion(): number {
    return this.#generation + this.#databases.version;
  }

  /** All databases, in creation order. */
  get databases(): readonly SeriesDatabase[] {
    return [...this.#databases.values()].toSorted((a, b) => a.id - b.id);
  }

  database(name: string): SeriesDatabase | undefined {
    return this.#databases.get(name);
  }

  databaseById(id: number): SeriesDatabase | undefined {
    return this.#databases.byId(id);
  }

  databaseOfPolicy(policyId: number): SeriesDatabase | undefined {
    return this.#databases.byPolicyId(policyId);
  }

  /** Whether any policy has a finite duration. */
  get hasExpiringPolicies(): boolean {
    return this.#databases.hasExpiringPolicies;
  }

  /** Returns the named database, or throws "database not found: x". */
  requireDatabase(name: string): SeriesDatabase {
    const found = this.#databases.get(name);
    if (found === undefined) throw databaseNotFoundError(name);
    return found;
  }

  /** Returns the named policy, or the default policy if the name is empty or omitted. */
  policy(database: SeriesDatabase, name = ""): RetentionPolicy | undefined {
    const wanted = name === "" ? database.defaultPolicy : name;
    return database.policies.find((policy) => policy.name === wanted);
  }

  /** Works like policy(), but throws "retention policy not found: x" if the policy is missing. */
  requirePolicy(database: SeriesDatabase, name = ""): RetentionPolicy {
    const found = this.policy(database, name);
    if (found === undefined) throw policyNotFoundError(name === "" ? database.defaultPolicy : name);
    return found;
  }

  /** Returns the measurements of a database in no particular order. */
  measurements(database: SeriesDatabase): Iterable<Measurement> {
    return this.#measurements.of(database.id)?.values() ?? [];
  }

  measurement(database: SeriesDatabase, name: string): Measurement | undefined {
    return this.#measurements.of(database.id)?.get(name);
  }

  /** The measurements of all databases that have a pending change. */
  get pendingMeasurements(): readonly Measurement[] {
    return this.#measurements.pending;
  }

  measurementById(id: number): Measurement | undefined {
    return this.#measurements.byId(id);
  }

  /**
   * Implements CREATE DATABASE. The database may already exist. In that case, a `spec` that differs
   * from its default policy throws "retention policy conflicts with an existing policy".
   */
  createDatabase(tx: Transaction, name: string, spec?: PolicySpec): SeriesDatabase {
    checkDatabaseName(name);
    const found = this.#databases.get(name);
    if (found !== undefined) {
      if (spec !== undefined) this.#checkSamePolicy(found, spec);
      return found;
    }
    if (this.#databases.size >= DATABASES_MAX) {
      throw seriesError("TOO_LARGE", `databases must be at most ${DATABASES_MAX}`);
    }
    const policy = buildRetentionPolicy(spec ?? {});
    const database = {
      id: allocateId(tx, "database"),
      name,
      defaultPolicy: policy.name,
      policies: [{ ...policy, id: allocateId(tx, "policy") }],
    };
    this.#putDatabase(tx, database);
    return database;
  }

  /**
   * Implements DROP DATABASE. Returns the ids of the dropped measurements, or undefined if the
   * database did not exist.
   */
  dropDatabase(tx: Transaction, name: string): readonly MeasurementIdRange[] | undefined {
    const database = this.#databases.get(name);
    if (database === undefined) return undefined;
    const prefix = measurementKey(database.id, "");
    tx.deleteRange(prefix, keyAfterPrefix(prefix));
    const ids = idRangesOf(this.measurements(database));
    deleteFields(tx, ids);
    tx.onUndone(this.#measurements.removeAll(database.id, ids));
    for (const { id } of database.policies) removePolicyShardGroups(tx, id);
    tx.delete(databaseKey(name));
    this.#databases.delete(name);
    tx.onUndone(() => this.#databases.set(database));
    this.#invalidateCachedIds(tx);
    return ids;
  }

  /** Renames a database. Throws if the new name is taken. */
  renameDatabase(tx: Transaction, name: string, newName: string): void {
    const database = this.requireDatabase(name);
    checkDatabaseName(newName);
    if (name === newName) return;
    if (this.#databases.get(newName) !== undefined) {
      throw seriesError("ALREADY_EXISTS", `database already exists: ${newName}`);
    }
    tx.delete(databaseKey(name));
    this.#databases.delete(name);
    tx.onUndone(() => this.#databases.set(database));
    this.#putDatabase(tx, { ...database, name: newName });
    this.#invalidateCachedIds(tx);
  }

  /** Implements CREATE RETENTION POLICY. Does nothing if an identical policy exists. */
  createPolicy(
    tx: Transaction,
    databaseName: string,
    { isDefault = false, ...spec }: PolicySpec & { readonly isDefault?: boolean },
  ): RetentionPolicy {
    const draft = buildRetentionPolicy({ ...spec, name: spec.name ?? "" });
    const database = this.requireDatabase(databaseName);
    const found = database.policies.find(({ name }) => name === draft.name);
    if (found !== undefined) {
      const isSame =
        found.replication === draft.replication &&
        found.duration === draft.duration &&
        found.shardDuration === draft.shardDuration;
      if (!isSame) throw seriesError("ALREADY_EXISTS", "retention policy already exists");
      if (isDefault && database.defaultPolicy !== found.name) throw policyConflict();
      return found;
    }
    const policy = { ...draft, id: allocateId(tx, "policy") };
    this.#putDatabase(tx, {
      ...database,
      defaultPolicy: isDefault ? policy.name : database.defaultPolicy,
      policies: [...database.policies, policy],
    });
    return policy;
  }

  /** Implements ALTER RETENTION POLICY. */
  alterPolicy(
    tx: Transaction,
    identity: { readonly database: string; readonly policy: string },
    {
      isDefault = false,
      now,
      ...spec
    }: Omit<PolicySpec, "name"> & {
      readonly isDefault?: boolean;
      /** The current time in nanoseconds since 1970. */
      readonly now: bigint;
    },
  ): void {
    const database = this.requireDatabase(identity.database);
    const policy = database.policies.find(({ name }) => name === identity.policy);
    if (policy === undefined) throw policyNotFoundError(identity.policy);
    const altered = applyPolicyAlteration(policy, spec, now);
    this.#putDatabase(tx, {
      ...database,
      defaultPolicy: isDefault ? altered.name : database.defaultPolicy,
      policies: database.policies.map((each) => (each.id === policy.id ? altered : each)),
    });
  }

  /** Records that a policy removes points before `cutBefore` (ns). Ignores a dropped policy. */
  recordRetentionCutoff(tx: Transaction, policyId: number, cutBefore: bigint): void {
    const hasOlderCutoff = (policy: RetentionPolicy): boolean => {
      return policy.id === policyId && (policy.cutBefore ?? cutBefore - 1n) < cutBefore;
    };
    const database = this.databaseOfPolicy(policyId);
    if (database === undefined || !database.policies.some(hasOlderCutoff)) return;
    const policies = database.policies.map((each) => {
      return hasOlderCutoff(each) ? { ...each, cutBefore } : each;
    });
    this.#putDatabase(tx, { ...database, policies });
  }

  /**
   * Implements DROP RETENTION POLICY. Returns the dropped policy, or undefined if it did not exist.
   * The database keeps the name of a dropped default policy: errors mention that name, and a new
   * policy with that name becomes the default.
   */
  dropPolicy(tx: Transaction, databaseName: string, name: string): RetentionPolicy | undefined {
    const database = this.#databases.get(databaseName);
    const policy = database?.policies.find((each) => each.name === name);
    if (database === undefined || policy === undefined) return undefined;
    this.#putDatabase(tx, {
      ...database,
      policies: database.policies.filter(({ id }) => id !== policy.id),
    });
    removePolicyShardGroups(tx, policy.id);
    this.#invalidateCachedIds(tx);
    return policy;
  }

  /** Returns the named measurement, creating it if necessary. */
  ensureMeasurement(tx: Transaction, database: SeriesDatabase, name: string): Measurement {
    return this.measurement(database, name) ?? this.#createMeasurement(tx, database, name);
  }

  /** Removes a measurement and its fields. */
  removeMeasurement(tx: Transaction, measurement: Measurement): void {
    const { id, databaseId } = measurement;
    for (const policy of this.databaseById(databaseId)?.policies ?? [])
      removeGroupFieldIds(tx, policy.id, id);
    tx.delete(measurementKey(measurement.databaseId, measurement.name));
    deleteFields(tx, [{ first: id, last: id }]);
    this.#measurements.remove(measurement);
    tx.onUndone(() => this.#measurements.add(measurement));
    this.#invalidateCachedIds(tx);
  }

  /**
   * Creates shard groups for the existing windows, if this is the first write by a CronosDB version
   * that records shard groups.
   */
  initializeShardGroups(tx: Transaction, windows: () => readonly TimeWindowId[]): void {
    const bytes = this.#hasGroups ? undefined : tx.get(catalogIdCountersKey);
    if (bytes === undefined) return;
    const policies = new Map<number, RetentionPolicy>();
    for (const database of this.#databases.values()) {
      for (const policy of database.policies) policies.set(policy.id, policy);
    }
    const old = windows().flatMap((window) => {
      const policy = policies.get(window.policyId);
      return policy === undefined ? [] : [{ ...window, windowHours: policy.windowHours }];
    });
    createLegacyShardGroups(tx, old);
    tx.put(
      catalogIdCountersKey,
      encodeJsonBytes({ ...decodeJsonBytes<CatalogIdCounters>(bytes), hasGroups: true }),
    );
    this.#hasGroups = true;
    tx.onUndone(() => (this.#hasGroups = false));
    this.#invalidateCachedIds(tx);
  }

  /** Removes the shard groups that overlap a deleted window and no remaining window. */
  removeEmptyGroups(
    tx: Transaction,
    { id, windowHours }: RetentionPolicy,
    what: { readonly gone: TimeWindowId; readonly left: readonly TimeWindowId[] },
  ): void {
    const from = what.gone.startHour * HOUR_SECONDS;
    const length = windowHours * HOUR_SECONDS;
    const groups = [...shardGroupsBetween(tx, id, { from, to: from + length - 1 })];
    for (const group of groups) {
      const isUsed = what.left.some(({ startHour }) => {
        return (
          startHour * HOUR_SECONDS < group.to && startHour * HOUR_SECONDS + length > group.from
        );
      });
      if (!isUsed) removeShardGroup(tx, group);
    }
    this.#invalidateCachedIds(tx);
  }

  /**
   * Creates a field, or a variant of a field with another type. The caller must check that it does
   * not exist yet. Throws if the measurement has too many fields.
   */
  createField(
    tx: Transaction,
    measurement: Measurement,
    { name, type }: { readonly name: string; readonly type: FieldType },
  ): Field {
    const id = measurement.fields.length;
    if (id >= MEASUREMENT_FIELDS_MAX) {
      throw seriesError(
        "TOO_LARGE",
        `fields of a measurement must be at most ${MEASUREMENT_FIELDS_MAX}`,
      );
    }
    const field: Field = {
      ...descriptionOf(measurement.field(name)),
      id,
      name,
      type,
      isGrouped: true,
    };
    putField(tx, measurement, field);
    measurement.setField(field);
    tx.onUndone(() => {
      measurement.dropNewestField();
      this.#generation++;
    });
    return field;
  }

  /** Renames a measurement. Throws if the new name is taken. */
  renameMeasurement(tx: Transaction, measurement: Measurement, name: string): void {
    const { databaseId, name: before } = measurement;
    const named = this.#measurements.of(databaseId);
    if (name === before) return;
    if (named?.has(name) === true) {
      throw seriesError("ALREADY_EXISTS", `measurement already exists: ${name}`);
    }
    const rename = (to: string): void => {
      this.#measurements.remove(measurement);
      measurement.name = to;
      this.#measurements.add(measurement);
    };
    rename(name);
    tx.onUndone(() => rename(before));
    tx.delete(measurementKey(databaseId, before));
    putMeasurement(tx, measurement);
    this.#invalidateCachedIds(tx);
  }

  /**
   * Sets the type of a field across all shard groups. Values of other types stay as they were
   * written, and are converted when they are read.
   */
  setFieldType(
    tx: Transaction,
    measurement: Measurement,
    { field: { name }, type }: { readonly field: Field; readonly type: FieldType },
  ): void {
    const newest = measurement.field(name);
    // Create a new type variant of the field unless the newest has this type. An older one cannot
    // be reused, because newer variants take precedence.
    const form = newest?.type === type ? newest : this.createField(tx, measurement, { name, type });
    if (form.isSet === true) return;
    const set: Field = { ...form, isSet: true };
    measurement.setField(set);
    tx.onUndone(() => measurement.setField(form));
    putField(tx, measurement, set);
    this.#invalidateCachedIds(tx);
  }

  /** Renames a field. Throws if the measurement already has a field with the new name. */
  renameField(
    tx: Transaction,
    measurement: Measurement,
    { field, name }: { readonly field: Field; readonly name: string },
  ): void {
    if (name === field.name) return;
    if (measurement.field(name) !== undefined) {
      throw seriesError("ALREADY_EXISTS", `field already exists: ${name}`);
    }
    measurement.renameField(field.name, name);
    tx.onUndone(() => measurement.renameField(name, field.name));
    for (const form of measurement.variantsOf(name)) putField(tx, measurement, form);
    this.#invalidateCachedIds(tx);
  }

  /** Hides all type variants of a field and returns their ids. The caller removes the values. */
  dropField(tx: Transaction, measurement: Measurement, name: string): number[] {
    this.#invalidateCachedIds(tx);
    return measurement.variantsOf(name).map((form) => {
      const dropped: Field = { ...form, isDropped: true };
      measurement.setField(dropped);
      tx.onUndone(() => measurement.setField(form));
      putField(tx, measurement, dropped);
      return form.id;
    });
  }

  /** Records the start of a change to all points of a measurement, or its end if undefined. */
  setPending(
    tx: Transaction,
    measurement: Measurement,
    change: PendingMeasurementChange | undefined,
  ): void {
    const before = measurement.pending;
    this.#measurements.setPending(measurement, change);
    tx.onUndone(() => this.#measurements.setPending(measurement, before));
    putMeasurement(tx, measurement);
    this.#invalidateCachedIds(tx);
  }

  /** Sets the unit and description of a measurement. */
  describeMeasurement(tx: Transaction, measurement: Measurement, about: UnitAndDescription): void {
    const before = measurement.about;
    measurement.about = about;
    tx.onUndone(() => {
      measurement.about = before;
    });
    putMeasurement(tx, measurement);
  }

  /** Sets the unit and description of a field. */
  describeField(
    tx: Transaction,
    measurement: Measurement,
    { field, about }: { readonly field: Field; readonly about: UnitAndDescription },
  ): void {
    for (const form of measurement.variantsOf(field.name)) {
      const { id, name, type, isGrouped, isSet } = form;
      const flags = { ...(isGrouped === true && { isGrouped }), ...(isSet === true && { isSet }) };
      const described: Field = { id, name, type, ...flags, ...about };
      measurement.setField(described);
      tx.onUndone(() => measurement.setField(form));
      putField(tx, measurement, described);
    }
  }

  /** Reloads the in-memory catalog from its rows. */
  load(view: ReadView, measurements?: Map<number, Measurement>): void {
    this.#loadDatabases(view);
    this.#measurements.load(view, measurements);
  }

  readonly onWrite = (key: Key): void => this.#measurements.noteLost(key);

  /** Reloads the databases, and the measurements that lost writes have changed. */
  rebuild(view: ReadView): void {
    this.#loadDatabases(view);
    this.#measurements.reloadLost(view);
  }

  #loadDatabases(view: ReadView): void {
    this.#generation++;
    this.#hasGroups = hasShardGroups(view);
    this.#databases.clear();
    const databases: SeriesDatabase[] = [];
    for (const [, value] of view.range(databasePrefix, prefixUpperBound(databasePrefix))) {
      const row = decodeJsonBytes<DatabaseRow>(value);
      databases.push({ ...row, policies: row.policies.map(policyOfRow) });
    }
    databases.sort((a, b) => a.id - b.id);
    for (const database of databases) this.#databases.set(database);
  }

  *prepareRebuild(snapshot: ReadView): Steps<Rebuild> {
    const measurements = yield* readMeasurements(snapshot);
    return (view) => this.load(view, measurements);
  }

  #checkSamePolicy(database: SeriesDatabase, spec: PolicySpec): void {
    const wanted = buildRetentionPolicy(spec);
    const found = database.policies.find(({ name }) => name === wanted.name);
    if (found === undefined || !policyMatchesSpec(found, spec)) throw policyConflict();
    if (found.name !== database.defaultPolicy) throw policyConflict();
  }

  #putDatabase(tx: Transaction, database: SeriesDatabase): void {
    const before = this.#databases.get(database.name);
    this.#databases.set(database);
    tx.onUndone(() => {
      if (before === undefined) this.#databases.delete(database.name);
      else this.#databases.set(before);
    });
    const row: DatabaseRow = { ...database, policies: database.policies.map(rowOfPolicy) };
    tx.put(databaseKey(database.name), encodeJsonBytes(row));
  }

  #createMeasurement(tx: Transaction, database: SeriesDatabase, name: string): Measurement {
    if (this.#measurements.size >= MEASUREMENTS_MAX) {
      throw seriesError("TOO_LARGE", `measurements must be at most ${MEASUREMENTS_MAX}`);
    }
    const identity = { id: allocateId(tx, "measurement"), databaseId: database.id, name };
    const measurement = new Measurement(identity, {});
    this.#measurements.add(measurement);
    tx.onUndone(() => {
      this.#measurements.remove(measurement);
      this.#generation++;
    });
    putMeasurement(tx, measurement);
    return measurement;
  }

  /** Invalidates cached ids now, and again if the operation is undone. */
  #invalidateCachedIds(tx: Transaction): void {
    this.#generation++;
    tx.onUndone(() => this.#generation++);
  }
}

function checkDatabaseName(name: string): void {
  if (name === "") throw seriesError("INVALID_ARGUMENT", "database name required");
  checkNameLength(name);
  checkDatabaseOrPolicyName(name);
}

function policyConflict(): Error {
  return seriesError("ALREADY_EXISTS", "retention policy conflicts with an existing policy");
}

/** Returns the ids that the next database, policy and measurement will get. */
export function readIdCounters(view: ReadView): CatalogIdCounters {
  const bytes = view.get(catalogIdCountersKey);
  if (bytes === undefined) return { database: 1, policy: 1, measurement: 1 };
  return decodeJsonBytes<CatalogIdCounters>(bytes);
}

function allocateId(tx: Transaction, what: "database" | "policy" | "measurement"): number {
  const counters = readIdCounters(tx);
  tx.put(catalogIdCountersKey, encodeJsonBytes({ ...counters, [what]: counters[what] + 1 }));
  return counters[what];
}

function descriptionOf(field: UnitAndDescription | undefined): UnitAndDescription {
  const { unit, description } = field ?? {};
  return {
    ...(unit === undefined ? {} : { unit }),
    ...(description === undefined ? {} : { description }),
  };
}

function putMeasurement(tx: Transaction, measurement: Measurement): void {
  const { id, databaseId, name, about, pending } = measurement;
  const row: MeasurementRow = { id, name, ...about, pending };
  tx.put(measurementKey(databaseId, name), encodeJsonBytes(row));
}

function deleteFields(tx: Transaction, ids: readonly MeasurementIdRange[]): void {
  deleteMeasurementRows(tx, ids, (id) => [measurementFieldsPrefix(id)]);
}

function putField(tx: Transaction, measurement: Measurement, field: Field): void {
  const { id, ...row } = field;
  tx.put(fieldKey(measurement.id, id), encodeJsonBytes(row));
}
