/**
 * Predicts which points the server will reject for their age or field types. A field has one type
 * per shard group: the stored type, or otherwise the type of the first value written.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { Statement } from "../../influxql/ast.ts";
import { SECOND_NS } from "../../models/series/catalog/series-time.ts";
import { beyondRetentionMessage } from "../../models/series/lines/write-report.ts";
import {
  autogenPolicy,
  PredictedDatabaseSchema,
  predictRetentionPolicy,
} from "./predicted-database-schema.ts";
import type { PredictedRetentionPolicy } from "./predicted-database-schema.ts";
import type { PointWriteDestination } from "./point-batch-writer.ts";
import { listDatabases, quoteInfluxIdentifier, queryRows } from "./series-schema.ts";
import type { FieldKind } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { fetchFieldTypeHistories } from "./field-type-histories.ts";
import type { FieldTypeHistories } from "./field-type-histories.ts";

/** The seconds from the year 1, where shard groups are aligned, to 1970. */
const ORIGIN_SECONDS = 62_135_596_800;

/** The databases of a server as they will be after the statements of an import. */
export class ImportSchemaPredictor {
  /** False if the user may not read policies or types: the predictions are then incomplete. */
  isComplete = true;
  readonly #link: TransferHttpClient;
  readonly #databases = new Map<string, PredictedDatabaseSchema>();
  #names: readonly string[] | undefined;

  /** With `isEmpty`, the server is assumed to have no databases and is not queried. */
  constructor(link: TransferHttpClient, { isEmpty = false } = {}) {
    this.#link = link;
    if (isEmpty) this.#names = [];
  }

  /** Adds the database to the plan if it does not exist. Nothing is sent to the server. */
  async create(name: string, policy = autogenPolicy): Promise<void> {
    if ((await this.#database(name)) !== undefined) return;
    const state = { policies: [policy], defaultPolicy: policy.name };
    this.#databases.set(name, new PredictedDatabaseSchema(name, state));
  }

  /** Whether the server has the database already. */
  async exists(name: string): Promise<boolean> {
    return (await this.#database(name))?.measurements !== undefined;
  }

  /**
   * Applies a DDL statement to the plan and returns the statements to run instead. Returns
   * undefined if it defines neither a database nor a policy.
   */
  async define(
    statement: Statement,
    tally: TransferProgressTracker,
  ): Promise<Statement[] | undefined> {
    const { kind } = statement;
    if (kind === "create retention policy" || kind === "alter retention policy") {
      return (await this.#database(statement.database))?.define(statement, tally) ?? [statement];
    }
    if (kind !== "create database") return undefined;
    const { policy } = statement;
    const database = await this.#database(statement.name);
    const name = policy?.name || autogenPolicy.name;
    if (database === undefined) {
      const first = predictRetentionPolicy(name, policy?.durationNs, policy?.shardDurationNs);
      await this.create(statement.name, first);
      return [statement];
    }
    if (policy === undefined) return [];
    // Make the policy the default only if it has a duration, because influx_inspect writes a CREATE
    // DATABASE without durations for every policy.
    return database.define({ ...policy, name, isDefault: policy.durationNs !== undefined }, tally);
  }

  /**
   * Returns the rules for a measurement. Throws NOT_FOUND if the database or policy does not exist.
   */
  async rulesFor(
    target: PointWriteDestination,
    measurement: string,
  ): Promise<MeasurementWriteValidator> {
    const database = await this.#database(target.database);
    const name = target.policy || (database?.defaultPolicy ?? "");
    const policy = database?.policies.get(name);
    if (policy === undefined && this.isComplete) {
      const what = database === undefined ? "database" : `retention policy ${name} in database`;
      throw new CronosError("NOT_FOUND", `No ${what} ${target.database}: create it first`);
    }
    const isStored = database?.measurements?.has(measurement) === true;
    const subject = { database: target.database, measurement };
    const stored = isStored
      ? await this.#ifAllowed(fetchFieldTypeHistories(this.#link, subject))
      : new Map();
    if (stored === undefined) this.isComplete = false;
    return new MeasurementWriteValidator(
      measurement,
      policy ?? { ...autogenPolicy, name },
      stored ?? new Map(),
    );
  }

  async #database(name: string): Promise<PredictedDatabaseSchema | undefined> {
    this.#names ??= (await this.#ifAllowed(listDatabases(this.#link))) ?? [];
    if (this.#databases.has(name) || !this.#names.includes(name)) return this.#databases.get(name);
    const show = async (what: string): Promise<string[][]> => {
      const rows = queryRows(this.#link, `SHOW ${what} ON ${quoteInfluxIdentifier(name)}`);
      return (await this.#ifAllowed(rows)) ?? [];
    };
    const rows = await show("RETENTION POLICIES");
    const policies = rows.map(([policy = "", duration = "", group = ""]) => {
      return predictRetentionPolicy(policy, nanosecondsIn(duration), nanosecondsIn(group));
    });
    const defaultPolicy = rows.find((row) => row[4] === "true")?.[0] ?? "";
    const measurements = new Set((await show("MEASUREMENTS")).map(([each = ""]) => each));
    this.#databases.set(
      name,
      new PredictedDatabaseSchema(name, { policies, defaultPolicy, measurements }),
    );
    return this.#databases.get(name);
  }

  async #ifAllowed<T>(answer: Promise<T>): Promise<T | undefined> {
    try {
      return await answer;
    } catch (error) {
      if (!isCronosError(error, "PERMISSION_DENIED")) throw error;
      this.isComplete = false;
      return undefined;
    }
  }
}

export const storedDataUnreadableWarning =
  "The stored policies, types or points cannot be read, so the input is not compared with them";

/** Converts a duration such as 168h0m0s to nanoseconds. */
function nanosecondsIn(duration: string): bigint {
  const [, hours = 0, minutes = 0, seconds = 0] = /^(\d+)h(\d+)m(\d+)/.exec(duration) ?? [];
  return BigInt((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * SECOND_NS;
}

export interface TypedField {
  readonly name: string;
  readonly kind: FieldKind;
}

/** The rules for one measurement in one retention policy. */
export class MeasurementWriteValidator {
  readonly policy: string;
  /** True if the server already has points of this measurement in this policy. */
  readonly isStored: boolean;
  /** The oldest Unix second that the retention policy accepts. */
  readonly oldest: number;
  readonly #name: string;
  readonly #groupSeconds: number;
  readonly #stored: FieldTypeHistories;
  /** The Unix seconds at which a stored field's type begins or ends, in ascending order. */
  readonly #bounds: readonly number[];
  /** The types of fields, by shard group. */
  readonly #groups = new Map<number, Map<string, FieldKind>>();

  constructor(name: string, policy: PredictedRetentionPolicy, stored: FieldTypeHistories) {
    const kept = Number(policy.durationNs / SECOND_NS);
    this.policy = policy.name;
    const all = [...stored.values()].flatMap(({ spans }) => spans);
    const own = all.filter((span) => span.policy === policy.name);
    this.isStored = own.length > 0;
    this.#bounds = [...new Set(own.flatMap(({ from, to }) => [from, to]))].sort((a, b) => a - b);
    this.oldest = kept === 0 ? -Infinity : Math.ceil(Date.now() / 1000) - kept;
    this.#name = name;
    this.#groupSeconds = Number(policy.groupNs / SECOND_NS);
    this.#stored = stored;
  }

  /**
   * Returns the error that the server would report for a point. If there is none, records the
   * point's field types.
   */
  refusal(second: number, fields: readonly TypedField[]): string | undefined {
    if (second < this.oldest) return beyondRetentionMessage;
    const group = this.#group(second);
    // The first pass finds conflicts with other points, and the second finds conflicts within this
    // point.
    for (const isEntering of [false, true]) {
      let isKnown = true;
      for (const { name, kind } of fields) {
        const known = this.#storedKind(name, second) ?? group.get(name);
        if (known === undefined) isKnown = false;
        if (known === undefined && isEntering) group.set(name, kind);
        if (known === undefined || accepts(known, kind)) continue;
        const subject = `input field "${name}" on measurement "${this.#name}"`;
        return `field type conflict: ${subject} is type ${kind}, already exists as type ${known}`;
      }
      if (isKnown) break;
    }
    return undefined;
  }

  /** Returns the field's type at the given time, or undefined if it has no type yet. */
  kindAt(name: string, second: number): FieldKind | undefined {
    return this.#storedKind(name, second) ?? this.#group(second).get(name);
  }

  /**
   * Returns the time range around `second` in which field types are constant and no point is too
   * old.
   */
  rangeAt(second: number): { readonly from: number; readonly to: number } {
    const length = this.#groupSeconds;
    const start = Math.floor((second + ORIGIN_SECONDS) / length) * length - ORIGIN_SECONDS;
    const from = Math.max(start, this.oldest, this.#bounds.findLast((at) => at <= second) ?? start);
    const to = Math.min(start + length, this.#bounds.find((at) => at > second) ?? Infinity);
    return { from, to };
  }

  #storedKind(name: string, second: number): FieldKind | undefined {
    const field = this.#stored.get(name);
    if (field === undefined || field.setKind !== undefined) return field?.setKind;
    return field.spans.find(({ policy, from, to }) => {
      return second >= from && second < to && policy === this.policy;
    })?.kind;
  }

  #group(second: number): Map<string, FieldKind> {
    const number = Math.floor((second + ORIGIN_SECONDS) / this.#groupSeconds);
    return getOrCreate(this.#groups, number, () => new Map());
  }
}

/**
 * Returns true if a field of type `known` accepts a value of type `kind`. Float fields also accept
 * integers.
 */
function accepts(known: FieldKind, kind: FieldKind): boolean {
  return known === kind || (known === "float" && (kind === "integer" || kind === "unsigned"));
}
