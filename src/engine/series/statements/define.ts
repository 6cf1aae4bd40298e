/**
 * Executes the CREATE, ALTER and DROP statements for databases, policies, continuous queries,
 * subscriptions and bindings, and ALTER MEASUREMENT.
 */
import { redactUrlSecrets } from "../../../base/redact-url.ts";
import type { Statement, StatementOf } from "../../../influxql/ast.ts";
import { printExpression } from "../../../influxql/print-expression.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import type {
  UnitAndDescription,
  Field,
  Measurement,
} from "../../../models/series/catalog/measurement.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { PolicySpec } from "../../../models/series/catalog/retention-policy.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { createContinuousQuery } from "./define-continuous.ts";
import type { CreateContinuousQueryContext } from "./define-continuous.ts";
import { renameDatabase } from "./rename-database.ts";
import { renameInQueriesAndBindings } from "./rename-in-definitions.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { beginMeasurementRewrite } from "./measurement-rewrites.ts";

const kinds = [
  "create database",
  "drop database",
  "alter database",
  "create retention policy",
  "alter retention policy",
  "drop retention policy",
  "create continuous query",
  "drop continuous query",
  "create subscription",
  "drop subscription",
  "create binding",
  "drop binding",
  "alter measurement",
] as const satisfies readonly Statement["kind"][];

/** The kinds of statements that this file executes. */
export type DdlStatementKind = (typeof kinds)[number];
export type DdlStatement = StatementOf<DdlStatementKind>;

const definingKinds: ReadonlySet<Statement["kind"]> = new Set(kinds);

export function isDdlStatement(statement: Statement): statement is DdlStatement {
  return definingKinds.has(statement.kind);
}

export interface DdlContext extends CreateContinuousQueryContext {
  /** The default database of the request. */
  readonly database: string;
  /** The current time in Unix nanoseconds. */
  readonly now: bigint;
}

/** Executes a statement within a shard operation. */
export function executeDdl(tx: Transaction, statement: DdlStatement, scope: DdlContext): void {
  const { models, database } = scope;
  const { catalog } = models;
  switch (statement.kind) {
    case "create database":
      return createDatabase(tx, statement, models);
    case "drop database":
      return dropDatabase(tx, statement.name, models);
    case "alter database":
      return renameDatabase(tx, statement, models);
    case "create retention policy": {
      const { name, isDefault } = statement;
      catalog.createPolicy(tx, statement.database, { ...specOf(statement), name, isDefault });
      return;
    }
    case "alter retention policy": {
      const path = { database: statement.database, policy: statement.name };
      const { isDefault } = statement;
      catalog.alterPolicy(tx, path, { ...specOf(statement), isDefault, now: scope.now });
      return;
    }
    case "drop retention policy": {
      const dropped = catalog.dropPolicy(tx, statement.database, statement.name);
      if (dropped !== undefined) models.points.drop(tx, { policyIds: [dropped.id] });
      return;
    }
    case "create continuous query":
      return createContinuousQuery(tx, statement, scope);
    case "drop continuous query": {
      const id = catalog.database(statement.database)?.id;
      if (id !== undefined) models.continuousQueries.remove(tx, id, statement.name);
      return;
    }
    case "create subscription":
      return createSubscription(tx, statement, scope);
    case "drop subscription":
      return dropSubscription(tx, statement, models);
    case "create binding":
      return createBinding(tx, statement, scope);
    case "drop binding": {
      const { id } = catalog.requireDatabase(statement.database);
      if (models.bindings.remove(tx, id, statement.name)) return;
      throw seriesError("NOT_FOUND", `binding not found: ${statement.name}`);
    }
    case "alter measurement":
      return alterMeasurement(tx, statement, { models, database });
  }
}

function specOf(parts: {
  readonly durationNs: bigint | undefined;
  readonly replication: number | undefined;
  readonly shardDurationNs: bigint | undefined;
}): Omit<PolicySpec, "name"> {
  const { durationNs, replication, shardDurationNs } = parts;
  return {
    ...(durationNs === undefined ? {} : { duration: durationNs }),
    ...(replication === undefined ? {} : { replication }),
    ...(shardDurationNs === undefined ? {} : { shardDuration: shardDurationNs }),
  };
}

function createDatabase(
  tx: Transaction,
  { name, policy }: StatementOf<"create database">,
  { catalog }: SeriesModels,
): void {
  // InfluxDB 1.x uses the same message for an empty name as for an invalid one.
  if (name === "") throw seriesError("INVALID_ARGUMENT", "invalid name");
  if (policy === undefined) catalog.createDatabase(tx, name);
  else {
    const named = policy.name === "" ? {} : { name: policy.name };
    catalog.createDatabase(tx, name, { ...specOf(policy), ...named });
  }
}

function dropDatabase(tx: Transaction, name: string, models: SeriesModels): void {
  const database = models.catalog.database(name);
  if (database === undefined) return;
  models.points.drop(tx, { policyIds: database.policies.map(({ id }) => id) });
  models.continuousQueries.removeAll(tx, database.id);
  models.subscriptions.removeAll(tx, database.id);
  models.bindings.removeAll(tx, database.id);
  models.ruleFiles.removeAll(tx, database.id);
  models.apiKeys.removeAll(tx, database.id);
  models.index.removeMeasurements(tx, models.catalog.dropDatabase(tx, name) ?? []);
}

function createSubscription(
  tx: Transaction,
  statement: StatementOf<"create subscription">,
  { models: { catalog, subscriptions }, user }: DdlContext,
): void {
  const { name, policy, mode, destinations, condition } = statement;
  for (const destination of destinations) checkDestination(destination);
  const database = catalog.requireDatabase(statement.database);
  catalog.requirePolicy(database, policy);
  if (subscriptions.get(database.id, name) !== undefined) {
    throw seriesError("ALREADY_EXISTS", "subscription already exists");
  }
  const filter = condition === undefined ? {} : { condition: printExpression(condition) };
  const content = { policy, mode, destinations, ...filter, user };
  subscriptions.put(tx, { databaseId: database.id, name, content });
}

function checkDestination(text: string): void {
  const [, port] = /^(?:udp|https?):\/\/[^/?#\s]*:(\d{1,5})(?:[/?#]\S*)?$/.exec(text) ?? [];
  if (port !== undefined && Number(port) <= 65_535) return;
  throw seriesError("INVALID_ARGUMENT", `invalid subscription URL: ${redactUrlSecrets(text)}`);
}

function dropSubscription(
  tx: Transaction,
  { name, database: databaseName, policy }: StatementOf<"drop subscription">,
  { catalog, subscriptions }: SeriesModels,
): void {
  const database = catalog.requireDatabase(databaseName);
  // A subscription outlives its policy, so it is found by the policy's name.
  if (subscriptions.get(database.id, name)?.policy === policy) {
    subscriptions.remove(tx, database.id, name);
    return;
  }
  catalog.requirePolicy(database, policy);
  throw seriesError("NOT_FOUND", "subscription not found");
}

function createBinding(
  tx: Transaction,
  statement: StatementOf<"create binding">,
  { models: { catalog, bindings }, user }: DdlContext,
): void {
  const database = catalog.requireDatabase(statement.database);
  catalog.requirePolicy(database, statement.into.policy);
  const known = bindings.get(database.id, statement.name);
  const content = { text: printStatement(statement), user };
  if (known !== undefined && known.text !== content.text) {
    throw seriesError("ALREADY_EXISTS", "binding already exists");
  }
  // Like a continuous query, a binding belongs to the user who created it last.
  if (known !== undefined && known.user === user) return;
  bindings.put(tx, { databaseId: database.id, name: statement.name, content });
}

function alterMeasurement(
  tx: Transaction,
  statement: StatementOf<"alter measurement">,
  { models, database: requested }: { readonly models: SeriesModels; readonly database: string },
): void {
  const { catalog } = models;
  const { name, change } = statement;
  const databaseName = statement.database === "" ? requested : statement.database;
  if (databaseName === "") throw seriesError("INVALID_ARGUMENT", "database name required");
  const measurement = catalog.measurement(catalog.requireDatabase(databaseName), name);
  if (measurement === undefined) throw seriesError("NOT_FOUND", `measurement not found: ${name}`);
  if (measurement.pending !== undefined && mustAwaitMeasurementRewrite(statement)) {
    throw seriesError("CONFLICT", `measurement ${name} is still being changed: try again`);
  }
  switch (change.kind) {
    case "drop field":
    case "rename value":
      return beginMeasurementRewrite(tx, { measurement, change }, models);
    case "rename":
      catalog.renameMeasurement(tx, measurement, change.to);
      return renameInQueriesAndBindings(tx, models, (scope) => {
        const isIt = scope.database === databaseName && scope.name === name;
        return isIt ? { ...scope, name: change.to } : scope;
      });
    case "rename field": {
      const field = requireField(measurement, change.from);
      return catalog.renameField(tx, measurement, { field, name: change.to });
    }
    case "set type": {
      const field = requireField(measurement, change.field);
      return catalog.setFieldType(tx, measurement, { field, type: fieldTypeCodes[change.type] });
    }
    case "rename tag":
      return models.index.renameTag(tx, measurement.id, change);
    case "describe":
      return describe(tx, { measurement, change, models });
  }
}

/**
 * Returns true for an ALTER MEASUREMENT that must wait until a pending rewrite of the measurement
 * has finished.
 */
export function mustAwaitMeasurementRewrite(statement: DdlStatement): boolean {
  if (statement.kind !== "alter measurement") return false;
  return ["drop field", "rename value", "rename tag"].includes(statement.change.kind);
}

function requireField(measurement: Measurement, name: string): Field {
  const field = measurement.field(name);
  if (field === undefined) throw seriesError("NOT_FOUND", `field not found: ${name}`);
  return field;
}

function describe(
  tx: Transaction,
  what: {
    readonly measurement: Measurement;
    readonly change: Change & { readonly field: string };
    readonly models: SeriesModels;
  },
): void {
  const { measurement, change, models } = what;
  if (change.field === "") {
    const about = describedAs(measurement.about, change);
    return models.catalog.describeMeasurement(tx, measurement, about);
  }
  const field = requireField(measurement, change.field);
  models.catalog.describeField(tx, measurement, { field, about: describedAs(field, change) });
}

interface Change {
  readonly unit: string | undefined;
  readonly description: string | undefined;
}

/** Applies a change of the unit and description. An omitted value is kept, and "" removes it. */
function describedAs(before: UnitAndDescription, change: Change): UnitAndDescription {
  const unit = change.unit ?? before.unit ?? "";
  const description = change.description ?? before.description ?? "";
  return {
    ...(unit === "" ? {} : { unit }),
    ...(description === "" ? {} : { description }),
  };
}
