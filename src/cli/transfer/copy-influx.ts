/**
 * Copies databases between servers that speak InfluxQL, to or from InfluxDB 1.x: retention
 * policies, points, then continuous queries, which would otherwise run while points come in.
 */
import { END_MARK } from "./checkpoint.ts";
import { continuousQueries, createQuery } from "./continuous-queries.ts";
import { OneAhead } from "./one-ahead.ts";
import { PointSink } from "./point-sink.ts";
import { readPointsByTime } from "./read-points.ts";
import type { PointsPlace } from "./read-points.ts";
import { ask, chosenDatabases, databases, policyStatement } from "./series-schema.ts";
import { databaseStatement, quotedName, valuesOf } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

const BATCH_CHARACTERS = 4 * 1024 * 1024;

export interface InfluxCopy {
  readonly from: ServerLink;
  readonly to: ServerLink;
  /** Undefined: all. */
  readonly database: string | undefined;
  readonly isDryRun: boolean;
}

/** Resolves with the names of the databases. */
export async function copyInflux(copy: InfluxCopy, tally: TransferTally): Promise<string[]> {
  const { from, database } = copy;
  const names = await chosenDatabases(from, database);
  for (const name of names) {
    const policies = await copyPolicies(copy, name);
    const measurements = await valuesOf(from, `SHOW MEASUREMENTS ON ${quotedName(name)}`);
    for (const policy of policies) {
      for (const [measurement = ""] of measurements) {
        await copyPoints(copy, { database: name, policy, measurement }, tally);
      }
    }
  }
  await copyQueries(copy, names, tally);
  return names;
}

/** The mark is the time, in nanoseconds, before which all points are stored. */
async function copyPoints(
  { from, to, isDryRun }: InfluxCopy,
  place: PointsPlace,
  tally: TransferTally,
): Promise<void> {
  const { database, policy, measurement } = place;
  const { checkpoint } = tally;
  const part = JSON.stringify([database, policy, measurement]);
  let mark = checkpoint.markOf(part);
  if (mark === END_MARK) return;
  const points = new PointSink(to, tally);
  const ahead = new OneAhead();
  let [lines, size]: [string[], number] = [[], 0];
  const flush = async (): Promise<void> => {
    const [texts, reached] = [lines, mark];
    [lines, size] = [[], 0];
    if (isDryRun) return tally.wrote(texts.length);
    const placed = () => texts.map((text) => ({ text, place: `${database}.${measurement}` }));
    const batch = { body: texts.join("\n"), count: texts.length, lines: placed };
    await ahead.send(async () => {
      await points.write({ target: { database, policy }, ...batch });
      if (reached !== undefined) checkpoint.reach(part, reached);
    });
  };
  const since = mark === undefined ? undefined : BigInt(mark);
  for await (const read of readPointsByTime(from, place, since)) {
    mark = String(read.spanStart);
    for (const line of read.lines) {
      lines.push(line);
      size += line.length;
    }
    if (size >= BATCH_CHARACTERS) await flush();
  }
  if (lines.length > 0) await flush();
  await ahead.end();
  checkpoint.reach(part, END_MARK);
}

/** Creates the database with its policies; those that are there are left as they are. */
async function copyPolicies(copy: InfluxCopy, database: string): Promise<string[]> {
  const { from, to, isDryRun } = copy;
  const on = quotedName(database);
  const policies = await valuesOf(from, `SHOW RETENTION POLICIES ON ${on}`);
  const names = policies.map(([name = ""]) => name);
  if (isDryRun) return names;
  const isNew = !(await databases(to)).includes(database);
  if (isNew) await ask(to, databaseStatement(database, policies));
  const known = await valuesOf(to, `SHOW RETENTION POLICIES ON ${on}`);
  for (const policy of policies) {
    const isKnown = known.some(([each]) => each === policy[0]);
    if (isKnown && !isNew) continue;
    await ask(to, policyStatement(isKnown ? "ALTER" : "CREATE", database, policy));
  }
  return names;
}

async function copyQueries(
  { from, to, isDryRun }: InfluxCopy,
  names: readonly string[],
  tally: TransferTally,
): Promise<void> {
  const known = new Set(isDryRun ? [] : (await continuousQueries(to)).map(({ place }) => place));
  for (const query of await continuousQueries(from)) {
    if (!names.includes(query.database) || known.has(query.place)) continue;
    if (isDryRun || (await createQuery(to, query, tally))) tally.note(query.place);
  }
}
