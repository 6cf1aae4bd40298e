/**
 * Copies databases to or from InfluxDB 1.x. It copies retention policies, then points, then
 * continuous queries. The queries come last so that they do not run while points are arriving.
 */
import { parseQuery } from "../../influxql/parse.ts";
import { printStatement } from "../../influxql/print-statement.ts";
import { CHECKPOINT_COMPLETED_MARK } from "./checkpoint.ts";
import { fetchContinuousQueries, createContinuousQueries } from "./continuous-queries.ts";
import { LineProtocolPointParser } from "./line-points.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { PointBatchWriter } from "./point-batch-writer.ts";
import { readPointsByTime } from "./read-points.ts";
import type { MeasurementInPolicy } from "./read-points.ts";
import {
  runInfluxQuery,
  resolveDatabaseNames,
  createDatabaseStatement,
  retentionPolicyStatement,
  quoteInfluxIdentifier,
  queryRows,
} from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { storedDataUnreadableWarning, ImportSchemaPredictor } from "./write-rules.ts";

const BATCH_CHARACTERS = 4 * 1024 * 1024;

export interface InfluxCopyOptions {
  readonly from: TransferHttpClient;
  readonly to: TransferHttpClient;
  /** The database to copy, or undefined for all databases. */
  readonly database: string | undefined;
  readonly isDryRun: boolean;
  /** True in a dry run whose target is unreachable and is assumed to be empty. */
  readonly isAbsent?: boolean;
}

interface PlannedCopy extends InfluxCopyOptions {
  readonly rules: ImportSchemaPredictor;
}

/** Copies the databases and returns their names. */
export async function copyInflux(
  given: InfluxCopyOptions,
  tally: TransferProgressTracker,
): Promise<string[]> {
  const { from, to, database, isDryRun, isAbsent = false } = given;
  const copy = { ...given, rules: new ImportSchemaPredictor(to, { isEmpty: isAbsent }) };
  const names = await resolveDatabaseNames(from, database);
  for (const name of names) {
    const policies = await copyPolicies(copy, name, tally);
    const measurements = await queryRows(
      from,
      `SHOW MEASUREMENTS ON ${quoteInfluxIdentifier(name)}`,
    );
    for (const policy of policies) {
      for (const [measurement = ""] of measurements) {
        const measurementRef = { database: name, policy, measurement };
        await (isDryRun ? predictPoints : copyPoints)(copy, measurementRef, tally);
      }
    }
  }
  if (isDryRun && !copy.rules.isComplete) tally.note(storedDataUnreadableWarning);
  const queries = (await fetchContinuousQueries(from)).filter((each) =>
    names.includes(each.database),
  );
  const target = { link: isAbsent ? undefined : to, isDryRun };
  for (const { place } of await createContinuousQueries(target, queries, tally)) tally.note(place);
  return names;
}

/**
 * Copies the points of one measurement. The checkpoint is the time, in nanoseconds, before which
 * all points are stored.
 */
async function copyPoints(
  { from, to }: InfluxCopyOptions,
  measurementRef: MeasurementInPolicy,
  tally: TransferProgressTracker,
): Promise<void> {
  const { database, policy, measurement } = measurementRef;
  const { checkpoint } = tally;
  const part = JSON.stringify([database, policy, measurement]);
  let mark = checkpoint.markOf(part);
  if (mark === CHECKPOINT_COMPLETED_MARK) return;
  const points = new PointBatchWriter(to, tally);
  const batchSender = new BackgroundBatchSender();
  let lines: string[] = [];
  let size = 0;
  const flush = async (): Promise<void> => {
    const texts = lines;
    const reached = mark;
    lines = [];
    size = 0;
    const placed = () => texts.map((text) => ({ text, place: `${database}.${measurement}` }));
    const batch = { body: texts.join("\n"), count: texts.length, lines: placed };
    await batchSender.send(async () => {
      await points.write({ target: { database, policy }, ...batch });
      if (reached !== undefined) checkpoint.reach(part, reached);
    });
  };
  const since = mark === undefined ? undefined : BigInt(mark);
  for await (const read of readPointsByTime(from, measurementRef, since)) {
    mark = String(read.spanStart);
    for (const line of read.lines) {
      lines.push(line);
      size += line.length;
    }
    if (size >= BATCH_CHARACTERS) await flush();
  }
  if (lines.length > 0) await flush();
  await batchSender.end();
  checkpoint.reach(part, CHECKPOINT_COMPLETED_MARK);
}

/**
 * Counts the points that the target would accept, and those that it would reject for their age or
 * field types.
 */
async function predictPoints(
  { from, rules: planned }: PlannedCopy,
  measurementRef: MeasurementInPolicy,
  tally: TransferProgressTracker,
): Promise<void> {
  const rules = await planned.rulesFor(measurementRef, measurementRef.measurement);
  // Check the points only if they can be too old or the database exists. A new database gets the
  // source's shard groups, so field types cannot conflict.
  const mayRefuse = rules.oldest > -Infinity || (await planned.exists(measurementRef.database));
  for await (const { lines } of readPointsByTime(from, measurementRef, undefined)) {
    if (!mayRefuse) {
      tally.wrote(lines.length);
      continue;
    }
    let end = -1;
    const points = lines.map((text, line) => {
      return { line, start: end + 1, end: (end += 1 + Buffer.byteLength(text)) };
    });
    const block = { target: measurementRef, bytes: Buffer.from(lines.join("\n")), points };
    const reader = new LineProtocolPointParser(block, 0);
    for (const line of points) {
      const point = reader.read(line);
      const reason =
        typeof point === "string" ? point : rules.refusal(point.time.seconds, point.fields);
      if (reason === undefined) tally.wrote(1);
      else tally.refuse(`${measurementRef.database}.${measurementRef.measurement}`, reason);
    }
  }
}

/** Creates the database and its policies, as far as predicted-database-schema.ts allows. */
async function copyPolicies(
  { from, to, isDryRun, rules }: PlannedCopy,
  database: string,
  tally: TransferProgressTracker,
): Promise<string[]> {
  const policies = await queryRows(
    from,
    `SHOW RETENTION POLICIES ON ${quoteInfluxIdentifier(database)}`,
  );
  const wanted = policies.map((policy) => retentionPolicyStatement("CREATE", database, policy));
  const statements = parseQuery([createDatabaseStatement(database, policies), ...wanted].join(";"));
  for (const statement of statements) {
    for (const each of (await rules.define(statement, tally)) ?? []) {
      if (!isDryRun) await runInfluxQuery(to, printStatement(each));
    }
  }
  return policies.map(([name = ""]) => name);
}
