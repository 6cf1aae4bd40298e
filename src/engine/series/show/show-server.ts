/** Implements the SHOW statements for databases, background tasks and the server. */
import { pushToMapList } from "../../../base/maps.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { StatementOf } from "../../../influxql/ast.ts";
import { printTime } from "../../../influxql/print-expression.ts";
import { windowExpiryTime } from "../../../models/series/catalog/retention-grace.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { HOUR_NS_BIGINT } from "../../../models/series/catalog/series-time.ts";
import { formatGoDuration, formatShortGoDuration } from "../results/go-duration.ts";
import type { QueryCaller } from "../results/query-caller.ts";
import type { QueryRegistry } from "../results/query-registry.ts";
import type { ResultCell, ResultSeries } from "../results/query-result.ts";
import { createResultTable } from "../results/query-result.ts";
import { resolveStatementDatabase } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";
import type { SeriesTaskReport } from "../results/task-report.ts";
import type { SeriesTaskOwnerStatus, SeriesTaskOwnerChecker } from "../results/task-owners.ts";
import { serverStatsDatabaseName } from "../state/server-database.ts";
import type { LazyShowResult } from "./show-schema.ts";

type Tables = readonly ResultSeries[];

export function showDatabases({ models }: SeriesStatementContext, caller: QueryCaller): Tables {
  const all = models.catalog.databases.map(({ name }) => name);
  const names = all.filter((name) => name !== serverStatsDatabaseName && caller.maySee(name));
  return [
    createResultTable(
      ["name"],
      names.map((name) => [name]),
      "databases",
    ),
  ];
}

export function showRetentionPolicies(
  statement: StatementOf<"show retention policies">,
  state: SeriesStatementContext,
): Tables {
  const { policies, defaultPolicy } = resolveStatementDatabase(state, statement.database);
  const columns = ["name", "duration", "shardGroupDuration", "replicaN", "default"];
  const rows = policies.map(({ name, duration, shardDuration, replication }): ResultCell[] => {
    const durations = [formatGoDuration(duration), formatGoDuration(shardDuration)];
    return [name, ...durations, replication, name === defaultPolicy];
  });
  return [createResultTable(columns, rows)];
}

/** The dependencies of the SHOW statements that list background tasks. */
export interface ShowTasksDependencies {
  readonly state: SeriesStatementContext;
  readonly asker: QueryCaller;
  readonly work?: SeriesTaskStatusSource | undefined;
}

export interface SeriesTaskStatusSource extends Pick<SeriesTaskOwnerChecker, "state"> {
  readonly reports?: () => Iterable<SeriesTaskReport>;
}

/** Lists the continuous queries of the databases that the caller may read. */
export function showContinuousQueries({
  state: { models },
  asker,
  work,
}: ShowTasksDependencies): Tables {
  const databases = models.catalog.databases.filter(({ id, name }) => {
    const isListed =
      name !== serverStatsDatabaseName || models.continuousQueries.list(id).length > 0;
    return isListed && asker.mayRead(name);
  });
  return databases.map(({ id, name }) => {
    const defined = models.continuousQueries.list(id);
    const rows = defined.map((each) => [each.name, each.content.text]);
    const states = defined.map((each) => work?.state("continuous query", each));
    return tableWithUsers({ name, columns: ["name", "query"], rows, states });
  });
}

export function showSubscriptions({ state: { models }, work }: ShowTasksDependencies): Tables {
  const tables = models.catalog.databases.map(({ id, name }) => {
    const defined = models.subscriptions.list(id);
    // Unless some subscription has a condition, the columns are the same as in InfluxDB 1.x.
    const hasConditions = defined.some(({ content }) => content.condition !== undefined);
    const more = hasConditions ? ["condition"] : [];
    const columns = ["retention_policy", "name", "mode", "destinations", ...more];
    const rows = defined.map(({ name: subscription, content }): ResultCell[] => {
      const usual = [content.policy, subscription, content.mode, content.destinations];
      return hasConditions ? [...usual, content.condition ?? null] : usual;
    });
    const states = defined.map((each) => work?.state("subscription", each));
    return tableWithUsers({ name, columns, rows, states });
  });
  return tables.filter(({ rows }) => rows.length > 0);
}

export function showBindings(
  statement: StatementOf<"show bindings">,
  { state, work }: ShowTasksDependencies,
): Tables {
  const { models } = state;
  const { id, name } = resolveStatementDatabase(state, statement.database);
  const defined = models.bindings.list(id);
  if (defined.length === 0) return [];
  const rows = defined.map((each) => [each.name, each.content.text]);
  const states = defined.map((each) => work?.state("binding", each));
  return [tableWithUsers({ name, columns: ["name", "binding"], rows, states })];
}

/**
 * Returns a table of definitions. The columns "user" and "status" are added only if some definition
 * has an owner; otherwise the columns match InfluxDB 1.x.
 */
function tableWithUsers({
  name,
  columns,
  rows,
  states,
}: {
  readonly name: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly ResultCell[])[];
  readonly states: readonly (SeriesTaskOwnerStatus | undefined)[];
}): ResultSeries {
  if (states.every((state) => state?.user === undefined))
    return createResultTable(columns, rows, name);
  const more = rows.map((row, at): ResultCell[] => {
    const { user = null, status = "running" } = states[at] ?? {};
    return [...row, user, status];
  });
  return createResultTable([...columns, "user", "status"], more, name);
}

/** Lists the status of all continuous queries, subscriptions, bindings and streams. */
export function* showStandingQueries(reports: Iterable<SeriesTaskReport>): LazyShowResult {
  const columns = ["kind", "database", "name", "last_run", "lag", "error"];
  const rows = yield* mapInSteps(
    reports,
    ({ kind, database, name, lastRun, lagMs, error }): ResultCell[] => {
      const ran = lastRun === undefined ? null : printTime(BigInt(lastRun) * 1_000_000n);
      return [
        kind,
        database,
        name,
        ran,
        formatShortGoDuration(BigInt(lagMs) * 1_000_000n),
        error ?? null,
      ];
    },
  );
  yield createResultTable(columns, rows, "standing queries");
}

export function showQueries(registry: QueryRegistry, caller: QueryCaller): Tables {
  const rows = registry.visibleTo(caller).map((query): ResultCell[] => {
    const duration = formatShortGoDuration(BigInt(Math.floor(registry.age(query) * 1e6)));
    const status = query.signal.aborted ? "killed" : "running";
    return [query.id, query.text, query.database, duration, status];
  });
  return [createResultTable(["qid", "query", "database", "duration", "status"], rows)];
}

/**
 * A storage window of a policy, presented as an InfluxDB 1.x shard that forms its own shard group.
 */
interface InfluxShard {
  readonly id: number;
  readonly policyId: number;
  readonly policy: string;
  readonly database: string;
  readonly startHour: number;
  readonly start: bigint;
  readonly end: bigint;
  readonly expiry: bigint;
}

/**
 * Lists storage windows as InfluxDB shards. Their ids are positions in this list, so they change
 * when windows are added or dropped.
 */
export function windowsAsInfluxShards(
  { catalog }: SeriesStatementContext["models"],
  windows: readonly TimeWindowId[],
): readonly InfluxShard[] {
  const starts = new Map<number, number[]>();
  for (const { policyId, startHour } of windows) {
    if (!starts.has(policyId)) starts.set(policyId, []);
    starts.get(policyId)?.push(startHour);
  }
  const shards: InfluxShard[] = [];
  for (const { name: database, policies } of catalog.databases) {
    for (const policy of policies) {
      for (const startHour of starts.get(policy.id) ?? []) {
        const start = BigInt(startHour) * HOUR_NS_BIGINT;
        const end = start + BigInt(policy.windowHours) * HOUR_NS_BIGINT;
        const id = shards.length + 1;
        const name = { database, policy: policy.name, policyId: policy.id, startHour };
        // For a shard that never expires, InfluxDB 1.x shows its end time as the expiry.
        shards.push({ id, ...name, start, end, expiry: windowExpiryTime(policy, end) ?? end });
      }
    }
  }
  return shards;
}

export function* showShards(
  state: SeriesStatementContext,
  windows: readonly TimeWindowId[],
): LazyShowResult {
  const times = ["start_time", "end_time", "expiry_time"];
  const columns = ["id", "database", "retention_policy", "shard_group", ...times, "owners"];
  const shards = new Map<string, InfluxShard[]>();
  for (const shard of windowsAsInfluxShards(state.models, windows))
    pushToMapList(shards, shard.database, shard);
  for (const { name } of state.models.catalog.databases) {
    const rows = yield* mapInSteps(shards.get(name) ?? [], (shard): ResultCell[] => {
      return [shard.id, name, shard.policy, shard.id, ...timesOf(shard), ""];
    });
    yield createResultTable(columns, rows, name);
  }
}

export function* showShardGroups(
  state: SeriesStatementContext,
  windows: readonly TimeWindowId[],
): LazyShowResult {
  const times = ["start_time", "end_time", "expiry_time"];
  const shards = windowsAsInfluxShards(state.models, windows);
  const rows = yield* mapInSteps(shards, (shard): ResultCell[] => {
    return [shard.id, shard.database, shard.policy, ...timesOf(shard)];
  });
  yield createResultTable(["id", "database", "retention_policy", ...times], rows, "shard groups");
}

function timesOf({ start, end, expiry }: InfluxShard): string[] {
  return [start, end, expiry].map(printTime);
}

/** The statistics of one component of the server. */
export interface ModuleStatistics {
  readonly name: string;
  readonly tags: readonly (readonly [string, string])[];
  readonly values: ReadonlyMap<string, ResultCell>;
}

export function showModuleStatistics(modules: readonly ModuleStatistics[], only: string): Tables {
  return modules
    .filter(({ name }) => only === "" || only === name)
    .map(({ name, tags, values }) => {
      return { ...createResultTable([...values.keys()], [[...values.values()]], name), tags };
    });
}
