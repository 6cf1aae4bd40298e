/** Tags and fields of measurements, from a server that speaks InfluxQL. */
import { CronosError } from "../../base/errors.ts";
import type { ServerLink } from "./server-link.ts";

export interface MeasurementPlace {
  readonly database: string;
  readonly measurement: string;
  /** Undefined: the default one, or in CronosDB all. */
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

interface QueryAnswer {
  readonly results: readonly {
    readonly series?: readonly SeriesTable[];
    readonly error?: string;
  }[];
}

/** The tables that the first statement gives. Throws if any of them fails. */
export async function ask(
  link: ServerLink,
  q: string,
  db?: string,
): Promise<readonly SeriesTable[]> {
  // Not in the URL, which proxies log: a statement may have a password.
  const body = new URLSearchParams({ q });
  const answer = await link.text("/query", { body, query: { db } });
  const { results } = JSON.parse(answer) as QueryAnswer;
  const error = results.find((result) => result.error !== undefined)?.error;
  if (error !== undefined) throw link.refusal(400, error);
  return results[0]?.series ?? [];
}

/** The rows of a statement's only table, as texts. */
export async function valuesOf(link: ServerLink, q: string): Promise<string[][]> {
  const [table] = await ask(link, q);
  return (table?.values ?? []).map((row) => row.map(String));
}

/** `wanted`, or all but InfluxDB's own. Throws NOT_FOUND. */
export async function chosenDatabases(
  link: ServerLink,
  wanted: string | undefined,
): Promise<string[]> {
  const all = (await databases(link)).filter((name) => name !== "_internal");
  if (wanted === undefined) return all;
  // SHOW DATABASES leaves the server's own out.
  if (all.includes(wanted) || wanted === "_server") return [wanted];
  throw new CronosError("NOT_FOUND", `No database ${wanted}: there are ${all.join(", ")}`);
}

/** For these rows of SHOW RETENTION POLICIES. A plain statement would add "autogen" to them. */
export function databaseStatement(database: string, policies: readonly string[][]): string {
  const plain = `CREATE DATABASE ${quotedName(database)}`;
  const policy = policies.find(([, , , , isDefault]) => isDefault === "true") ?? policies[0];
  if (policy === undefined || policies.some(([name]) => name === "autogen")) return plain;
  return `${plain} WITH ${durationsOf(policy)} NAME ${quotedName(policy[0] ?? "")}`;
}

/** The statement that makes a policy like a row of SHOW RETENTION POLICIES. */
export function policyStatement(
  verb: "CREATE" | "ALTER",
  database: string,
  policy: readonly string[],
): string {
  const [name = "", , , , isDefault] = policy;
  const what = `RETENTION POLICY ${quotedName(name)} ON ${quotedName(database)}`;
  return `${verb} ${what} ${durationsOf(policy)}${isDefault === "true" ? " DEFAULT" : ""}`;
}

function durationsOf([, duration = "0s", groupDuration = "0s"]: readonly string[]): string {
  const span = duration === "0s" ? "INF" : duration;
  return `DURATION ${span} REPLICATION 1 SHARD DURATION ${groupDuration}`;
}

export function quotedName(name: string): string {
  return `"${name.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}

/** Empty if the database or measurement does not exist. */
export async function tagKeys(link: ServerLink, place: MeasurementPlace): Promise<string[]> {
  if (!(await databases(link)).includes(place.database)) return [];
  const [table] = await ask(link, showOf("TAG", place), place.database);
  return (table?.values ?? []).map(([name]) => String(name));
}

/** A field with several types has the first of fieldKinds, as in queries. */
export async function fieldTypes(
  link: ServerLink,
  place: MeasurementPlace,
): Promise<Map<string, FieldKind>> {
  const all = await allFieldTypes(link, place);
  return new Map(Array.from(all, ([name, kinds]) => [name, firstKind(kinds)]));
}

export function firstKind(kinds: readonly FieldKind[]): FieldKind {
  return fieldKinds.find((kind) => kinds.includes(kind)) ?? "float";
}

/** A field can have another type in each shard group. */
export async function allFieldTypes(
  link: ServerLink,
  place: MeasurementPlace,
): Promise<Map<string, FieldKind[]>> {
  const types = new Map<string, FieldKind[]>();
  if (!(await databases(link)).includes(place.database)) return types;
  const [table] = await ask(link, showOf("FIELD", place), place.database);
  for (const [name, type] of table?.values ?? []) {
    types.set(String(name), [...(types.get(String(name)) ?? []), type as FieldKind]);
  }
  return types;
}

export async function databases(link: ServerLink): Promise<string[]> {
  const [table] = await ask(link, "SHOW DATABASES");
  return (table?.values ?? []).map(([name]) => String(name));
}

function showOf(what: "TAG" | "FIELD", place: MeasurementPlace): string {
  const { measurement, policy } = place;
  const from = policy === undefined ? "" : `${quotedName(policy)}.`;
  return `SHOW ${what} KEYS FROM ${from}${quotedName(measurement)}`;
}
