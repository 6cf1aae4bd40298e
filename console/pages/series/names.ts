/** Looks up measurements, keys and tag values. Each query has a limit, as there may be millions. */
import { queryRows } from "../../api/influxql.ts";
import { substringRegex, quoteIdentifier } from "../../text/quoting.ts";
import { influxqlKeywords } from "./statement.ts";

export const NAMES_MAX = 50;

export interface MeasurementKey {
  readonly name: string;
  /** "tag", or the type of a field. */
  readonly type: string;
}

interface LookupOptions {
  readonly database: string | undefined;
  readonly signal?: AbortSignal;
}

/** Returns a name as an InfluxQL identifier, quoted only if necessary. */
export function quoteIfNeeded(name: string): string {
  const isPlain =
    /^[a-z_][a-z\d_]*$/.test(name) &&
    !influxqlKeywords.includes(name.toUpperCase()) &&
    !reserved.includes(name);
  return isPlain ? name : quoteIdentifier(name);
}

/** Keywords that need quoting but are too rare to suggest in autocompletion. */
const reserved = (
  "any destinations diagnostics every false for grants groups inf name password privileges read " +
  "shard shards stats subscription subscriptions true write"
).split(" ");

export async function listMeasurements(
  place: LookupOptions,
  part: string,
  limit = NAMES_MAX,
): Promise<string[]> {
  const which = part === "" ? "" : `WITH MEASUREMENT =~ ${substringRegex(part)}`;
  const text = `SHOW MEASUREMENTS ${which} LIMIT ${limit}`;
  return (await queryRows<{ name: string }>({ ...place, text })).map(({ name }) => name);
}

export async function listMeasurementKeys(
  place: LookupOptions,
  measurement: string,
): Promise<MeasurementKey[]> {
  const from = `FROM ${quoteIdentifier(measurement)} LIMIT ${NAMES_MAX * 4}`;
  const text = `SHOW FIELD KEYS ${from}; SHOW TAG KEYS ${from}`;
  const all = await queryRows<{ fieldKey?: string; fieldType?: string; tagKey?: string }>({
    ...place,
    text,
  });
  return all.map(({ fieldKey, fieldType = "tag", tagKey = "" }) => ({
    name: fieldKey ?? tagKey,
    type: fieldType,
  }));
}

export async function listTagValues(
  place: LookupOptions,
  measurement: string,
  key: string,
): Promise<string[]> {
  const which = `FROM ${quoteIdentifier(measurement)} WITH KEY = ${quoteIdentifier(key)}`;
  const text = `SHOW TAG VALUES ${which} LIMIT ${NAMES_MAX}`;
  return (await queryRows<{ value: string }>({ ...place, text })).map(({ value }) => value);
}
