/** Reads databases, tag keys and field types from an InfluxQL server, and builds DDL statements. */
import { CronosError } from "../../base/errors.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";

export interface MeasurementRef {
  readonly database: string;
  readonly measurement: string;
  /**
   * The retention policy. If omitted, InfluxDB uses the default policy and CronosDB uses all
   * policies.
   */
  readonly policy?: string;
}

export const fieldKinds = ["float", "integer", "unsigned", "string", "boolean"] as const;
export type FieldKind = (typeof fieldKinds)[number];

export interface SeriesTable {
  readonly name?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly columns: readonly string[];
  readonly values?: readonly (readonly unknown[])[];
}

interface QueryResponse {
  readonly results: readonly {
    readonly series?: readonly SeriesTable[];
    readonly error?: string;
  }[];
}

/** Runs a query and returns the series of its first statement. Throws if any statement fails. */
export async function runInfluxQuery(
  link: TransferHttpClient,
  q: string,
  db?: string,
): Promise<readonly SeriesTable[]> {
  // Send the query in the body, because it may contain a password and proxies log URLs.
  const body = new URLSearchParams({ q });
  const answer = await link.text("/query", { body, query: { db } });
  const { results } = JSON.parse(answer) as QueryResponse;
  const error = results.find((result) => result.error !== undefined)?.error;
  if (error !== undefined) throw link.toError(400, error);
  return results[0]?.series ?? [];
}

/** Runs a query and returns the rows of its first series as strings. */
export async function queryRows(link: TransferHttpClient, q: string): Promise<string[][]> {
  const [table] = await runInfluxQuery(link, q);
  return (table?.values ?? []).map((row) => row.map(String));
}

/**
 * Returns `wanted`, or all databases except _internal if it is undefined. Throws NOT_FOUND if
 * `wanted` does not exist.
 */
export async function resolveDatabaseNames(
  link: TransferHttpClient,
  wanted: string | undefined,
): Promise<string[]> {
  const all = (await listDatabases(link)).filter((name) => name !== "_internal");
  if (wanted === undefined) return all;
  // SHOW DATABASES does not list the internal _server database.
  if (all.includes(wanted) || wanted === "_server") return [wanted];
  throw new CronosError("NOT_FOUND", `No database ${wanted}: there are ${all.join(", ")}`);
}

/**
 * Builds CREATE DATABASE from rows of SHOW RETENTION POLICIES. It names a policy if the plain
 * statement would add an unwanted "autogen".
 */
export function createDatabaseStatement(database: string, policies: readonly string[][]): string {
  const plain = `CREATE DATABASE ${quoteInfluxIdentifier(database)}`;
  const policy = policies.find(([, , , , isDefault]) => isDefault === "true") ?? policies[0];
  if (policy === undefined || policies.some(([name]) => name === "autogen")) return plain;
  return `${plain} WITH ${durationsOf(policy)} NAME ${quoteInfluxIdentifier(policy[0] ?? "")}`;
}

/** Builds the statement that reproduces a row of SHOW RETENTION POLICIES. */
export function retentionPolicyStatement(
  verb: "CREATE" | "ALTER",
  database: string,
  policy: readonly string[],
): string {
  const [name = "", , , , isDefault] = policy;
  const what = `RETENTION POLICY ${quoteInfluxIdentifier(name)} ON ${quoteInfluxIdentifier(database)}`;
  return `${verb} ${what} ${durationsOf(policy)}${isDefault === "true" ? " DEFAULT" : ""}`;
}

function durationsOf([, duration = "0s", groupDuration = "0s"]: readonly string[]): string {
  const span = duration === "0s" ? "INF" : duration;
  return `DURATION ${span} REPLICATION 1 SHARD DURATION ${groupDuration}`;
}

export function quoteInfluxIdentifier(name: string): string {
  return `"${name.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}

/**
 * Returns the measurement's tag keys, or an empty list if the database or measurement does not
 * exist.
 */
export async function fetchTagKeys(
  link: TransferHttpClient,
  measurementRef: MeasurementRef,
): Promise<string[]> {
  if (!(await listDatabases(link)).includes(measurementRef.database)) return [];
  const [table] = await runInfluxQuery(
    link,
    showOf("TAG", measurementRef),
    measurementRef.database,
  );
  return (table?.values ?? []).map(([name]) => String(name));
}

/**
 * Returns one type per field. As in queries, a field with several types gets the first in
 * `fieldKinds`.
 */
export async function fetchFieldTypes(
  link: TransferHttpClient,
  measurementRef: MeasurementRef,
): Promise<Map<string, FieldKind>> {
  const all = await fetchAllFieldTypes(link, measurementRef);
  return new Map(Array.from(all, ([name, kinds]) => [name, preferredFieldKind(kinds)]));
}

export function preferredFieldKind(kinds: readonly FieldKind[]): FieldKind {
  return fieldKinds.find((kind) => kinds.includes(kind)) ?? "float";
}

/** Returns all types of each field, which can differ between shard groups. */
export async function fetchAllFieldTypes(
  link: TransferHttpClient,
  measurementRef: MeasurementRef,
): Promise<Map<string, FieldKind[]>> {
  const types = new Map<string, FieldKind[]>();
  if (!(await listDatabases(link)).includes(measurementRef.database)) return types;
  const [table] = await runInfluxQuery(
    link,
    showOf("FIELD", measurementRef),
    measurementRef.database,
  );
  for (const [name, type] of table?.values ?? []) {
    types.set(String(name), [...(types.get(String(name)) ?? []), type as FieldKind]);
  }
  return types;
}

export async function listDatabases(link: TransferHttpClient): Promise<string[]> {
  const [table] = await runInfluxQuery(link, "SHOW DATABASES");
  return (table?.values ?? []).map(([name]) => String(name));
}

function showOf(what: "TAG" | "FIELD", measurementRef: MeasurementRef): string {
  const { measurement, policy } = measurementRef;
  const from = policy === undefined ? "" : `${quoteInfluxIdentifier(policy)}.`;
  return `SHOW ${what} KEYS FROM ${from}${quoteInfluxIdentifier(measurement)}`;
}
