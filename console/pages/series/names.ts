/** Looks up measurements, keys and tag values. Each query has a limit, as there may be millions. */
import { rows } from "../../api/influxql.ts";
import { containing, identifier } from "../../text/quoting.ts";
import { keywords } from "./statement.ts";

export const NAMES_MAX = 50;

export interface Key {
  readonly name: string;
  /** "tag", or the type of a field. */
  readonly type: string;
}

interface Place {
  readonly database: string | undefined;
  readonly signal?: AbortSignal;
}

/** Returns a name as an InfluxQL identifier, quoted only if necessary. */
export function written(name: string): string {
  const isPlain =
    /^[a-z_][a-z\d_]*$/.test(name) &&
    !keywords.includes(name.toUpperCase()) &&
    !reserved.includes(name);
  return isPlain ? name : identifier(name);
}

/** Keywords that need quoting but are too rare to suggest in autocompletion. */
const reserved = (
  "any destinations diagnostics every false for grants groups inf name password privileges read " +
  "shard shards stats subscription subscriptions true write"
).split(" ");

export async function measurements(
  place: Place,
  part: string,
  limit = NAMES_MAX,
): Promise<string[]> {
  const which = part === "" ? "" : `WITH MEASUREMENT =~ ${containing(part)}`;
  const text = `SHOW MEASUREMENTS ${which} LIMIT ${limit}`;
  return (await rows<{ name: string }>({ ...place, text })).map(({ name }) => name);
}

export async function keysOf(place: Place, measurement: string): Promise<Key[]> {
  const from = `FROM ${identifier(measurement)} LIMIT ${NAMES_MAX * 4}`;
  const text = `SHOW FIELD KEYS ${from}; SHOW TAG KEYS ${from}`;
  const all = await rows<{ fieldKey?: string; fieldType?: string; tagKey?: string }>({
    ...place,
    text,
  });
  return all.map(({ fieldKey, fieldType = "tag", tagKey = "" }) => ({
    name: fieldKey ?? tagKey,
    type: fieldType,
  }));
}

export async function tagValues(place: Place, measurement: string, key: string): Promise<string[]> {
  const which = `FROM ${identifier(measurement)} WITH KEY = ${identifier(key)}`;
  const text = `SHOW TAG VALUES ${which} LIMIT ${NAMES_MAX}`;
  return (await rows<{ value: string }>({ ...place, text })).map(({ value }) => value);
}
