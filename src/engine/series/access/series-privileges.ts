/**
 * Determines the privileges that a statement needs, as in InfluxDB 1.x. Two rules are stricter: a
 * continuous query needs READ on its sources and WRITE on its target, and cardinality statements
 * need READ.
 */
import { unreachable } from "../../../base/assert.ts";
import type { Measurement, SelectStatement, Source, Statement } from "../../../influxql/ast.ts";

/** Either "admin", or a privilege on a database. The database "" means the request's database. */
export type RequiredPrivilege =
  | "admin"
  | { readonly privilege: "READ" | "WRITE"; readonly database: string };

/** Returns the privileges that a statement needs, in the order in which they are checked. */
export function requiredPrivileges(statement: Statement): readonly RequiredPrivilege[] {
  switch (statement.kind) {
    case "select":
      return selectPrivileges(statement, "");
    case "explain":
      return selectPrivileges(statement.select, "");
    case "create continuous query": {
      const { database, select } = statement;
      return [read(database), ...selectPrivileges(select, database)];
    }
    case "delete":
    case "drop series":
      return [write(""), ...statement.sources.map(({ database }) => write(database))];
    case "create rules":
      return [read(statement.database), write(statement.database)];
    case "drop rules":
    case "drop continuous query":
    case "run continuous query":
    case "drop retention policy":
    case "alter measurement":
      return [write(statement.database)];
    case "show databases":
      return [];
    case "show queries":
    case "show continuous queries":
      return [read("")];
    case "show rules":
    case "show alerts":
    case "show retention policies":
      return [read(statement.database)];
    case "show measurements":
    case "show series":
    case "show tag keys":
    case "show tag values":
    case "show field keys":
    case "show cardinality": {
      const { database, sources } = statement;
      const named = sources.filter((source) => source.database !== "");
      return [read(database), ...named.map((source) => read(source.database))];
    }
    default:
      // Require an administrator for all other statements, so that a newly added kind is not left
      // unprotected by accident.
      return ["admin"];
  }
}

/**
 * Returns the databases that the statements access, or undefined if any statement needs an
 * administrator.
 */
export function databasesAccessedBy(
  statements: readonly Statement[],
  given: string,
): readonly string[] | undefined {
  const databases = new Set(given === "" ? [] : [given]);
  for (const requirement of statements.flatMap(requiredPrivileges)) {
    if (requirement === "admin") return undefined;
    if (requirement.database !== "") databases.add(requirement.database);
  }
  return [...databases];
}

/**
 * Returns the measurements that a statement reads, or undefined if it is not limited to the
 * measurements that it names.
 */
export function measurementsReadBy(statement: Statement): readonly Measurement[] | undefined {
  switch (statement.kind) {
    case "select":
      return statement.sources.flatMap(measurementsIn);
    case "explain":
      return statement.select.sources.flatMap(measurementsIn);
    case "show databases":
      return [];
    case "show measurements": {
      const { filter, sources } = statement;
      return filter === undefined ? undefined : [filter, ...sources];
    }
    case "show series":
    case "show tag keys":
    case "show tag values":
    case "show field keys":
      return statement.sources.length === 0 ? undefined : statement.sources;
    default:
      return undefined;
  }
}

function selectPrivileges(
  { sources, into }: SelectStatement,
  database: string,
): readonly RequiredPrivilege[] {
  const or = (named: string): string => (named === "" ? database : named);
  const reads = sources.flatMap(measurementsIn).map((source) => read(or(source.database)));
  return into === undefined ? reads : [...reads, write(or(into.database))];
}

function measurementsIn(source: Source): readonly Measurement[] {
  switch (source.kind) {
    case "measurement":
      return [source];
    case "subquery":
      return source.statement.sources.flatMap(measurementsIn);
    case "join":
    case "merge":
      return source.sources.flatMap(measurementsIn);
    default:
      return unreachable(source);
  }
}

function read(database: string): RequiredPrivilege {
  return { privilege: "READ", database };
}

function write(database: string): RequiredPrivilege {
  return { privilege: "WRITE", database };
}
