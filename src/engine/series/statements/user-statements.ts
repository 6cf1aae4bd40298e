/** Executes the statements for users, grants and API keys. */
import type { Statement, StatementOf } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { AuditLog } from "../../auth/audit-log.ts";
import { toBinaryString } from "../../auth/binary.ts";
import type { SeriesApiKeyStore } from "../access/series-keys.ts";
import type { SeriesUserManager } from "../access/series-users.ts";
import type { QueryCaller } from "../results/query-caller.ts";
import type { ResultSeries } from "../results/query-result.ts";
import { createResultTable } from "../results/query-result.ts";

const kinds = [
  "create user",
  "drop user",
  "set password",
  "grant",
  "grant admin",
  "revoke",
  "revoke admin",
  "show users",
  "show grants",
  "create api key",
  "drop api key",
  "show api keys",
] as const satisfies readonly Statement["kind"][];

/** The statements that this file executes. */
export type AccessControlStatement = StatementOf<(typeof kinds)[number]>;

const managingKinds: ReadonlySet<Statement["kind"]> = new Set(kinds);

export function isAccessControlStatement(
  statement: Statement,
): statement is AccessControlStatement {
  return managingKinds.has(statement.kind);
}

export interface AccessControlDependencies {
  readonly users: SeriesUserManager;
  readonly keys: SeriesApiKeyStore;
  /** The audit log. If omitted, changes are not audited. */
  readonly changes?: AuditLog;
}

const operations: Partial<Readonly<Record<AccessControlStatement["kind"], string>>> = {
  "create user": "created the user",
  "drop user": "deleted the user",
  "set password": "changed the password",
  grant: "granted a right",
  "grant admin": "granted a right",
  revoke: "revoked a right",
  "revoke admin": "revoked a right",
  "create api key": "created an API key",
  "drop api key": "dropped the API key",
};

/** Records a change and its author in the audit log. printStatement() redacts passwords. */
export async function auditAccessControlStatement(
  statement: AccessControlStatement,
  { changes }: AccessControlDependencies,
  caller: QueryCaller | undefined,
): Promise<void> {
  const operation = operations[statement.kind];
  if (operation === undefined || caller?.label === undefined) return;
  const detail = printStatement(statement);
  await changes?.record({ name: toBinaryString(caller.label) }, { operation, detail });
}

/**
 * Executes a statement, and resolves with its result when it is durable. `database` is the default
 * for SHOW API KEYS.
 */
export async function executeAccessControlStatement(
  statement: AccessControlStatement,
  { users, keys, database }: AccessControlDependencies & { readonly database: string },
): Promise<ResultSeries | undefined> {
  switch (statement.kind) {
    case "create user":
      await users.create(statement);
      return undefined;
    case "drop user":
      await users.drop(statement.name);
      return undefined;
    case "set password":
      await users.setPassword(statement.user, statement.password);
      return undefined;
    case "grant":
      await users.grant(statement);
      return undefined;
    case "revoke":
      await users.revoke(statement);
      return undefined;
    case "grant admin":
    case "revoke admin":
      await users.setAdmin(statement.user, statement.kind === "grant admin");
      return undefined;
    case "create api key":
      return createKey(statement, keys);
    case "drop api key":
      await keys.drop(statement.database, statement.name);
      return undefined;
    default:
      return showAccess(statement, { users, keys, database });
  }
}

async function createKey(
  { name, database, access, pattern }: StatementOf<"create api key">,
  keys: SeriesApiKeyStore,
): Promise<ResultSeries> {
  const limit = pattern === undefined ? {} : { pattern: pattern.source };
  const key = await keys.create({ name, database, access, ...limit });
  return createResultTable(["name", "key"], [[name, key]]);
}

function showAccess(
  statement: StatementOf<"show users" | "show grants" | "show api keys">,
  { users, keys, database }: AccessControlDependencies & { readonly database: string },
): ResultSeries {
  switch (statement.kind) {
    case "show users":
      return createResultTable(
        ["user", "admin"],
        users.list().map(({ name, isAdmin }) => [name, isAdmin]),
      );
    case "show grants":
      return createResultTable(["database", "privilege"], users.grants(statement.user));
    case "show api keys": {
      const name = statement.database === "" ? database : statement.database;
      if (name === "") throw seriesError("INVALID_ARGUMENT", "database name required");
      const rows = keys.list(name).map(({ name: key, access, pattern, created }) => {
        return [key, access, pattern ?? null, new Date(created).toISOString()];
      });
      return createResultTable(["name", "privilege", "pattern", "created"], rows);
    }
  }
}
