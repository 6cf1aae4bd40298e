/** Connects the InfluxQL query service to the other services of an open database. */
import { executeSelect } from "../../influxql/execute-select.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SeriesApiKeyStore } from "../series/access/series-keys.ts";
import type { SeriesUserManager } from "../series/access/series-users.ts";
import type { UserStore } from "../auth/user-store.ts";
import type { EngineDependencies } from "./engine-dependencies.ts";
import type { LimitEnforcer } from "../limits/limits.ts";
import type { QueryMemoryBudget } from "../series/results/query-memory-budget.ts";
import type { SeriesWriteService } from "../series/results/write-service.ts";
import { serverDiagnostics, seriesStatistics } from "../series/show/server-statistics.ts";
import type { SeriesTaskManager } from "../series/standing/series-task-manager.ts";
import type { SeriesModels } from "../series/state/series-models.ts";
import type { DdlStatementKind } from "../series/statements/define.ts";
import { QueryService } from "../series/statements/query-service.ts";
import type { ReadSpooler } from "../common/read-spooler.ts";
import { queryLimits } from "../common/settings.ts";

/** The statements that can change retention, so that existing points may have expired. */
const changesPolicies: ReadonlySet<string> = new Set<DdlStatementKind>([
  "create database",
  "create retention policy",
  "alter retention policy",
]);

/**
 * The services that queries use. Some are created after the query service, so they are read only
 * when a query runs.
 */
interface Services {
  readonly users: UserStore;
  readonly limits: LimitEnforcer;
  readonly seriesModels: SeriesModels;
  readonly seriesWrites: SeriesWriteService;
  readonly seriesUsers: SeriesUserManager;
  readonly seriesKeys: SeriesApiKeyStore;
  readonly seriesWork: SeriesTaskManager;
}

interface QueryDependencies extends EngineDependencies {
  readonly shard: Shard;
  readonly memory: QueryMemoryBudget;
  readonly spooler: ReadSpooler | undefined;
  /** Called when retention policies may have changed. */
  readonly onPolicies: () => void;
}

export function createQueryService(engine: Services, deps: QueryDependencies): QueryService {
  const { shard, memory, random, queryClock: clock = deps.clock } = deps;
  const queries: QueryService = new QueryService({
    shard,
    clock,
    random,
    models: engine.seriesModels,
    select: executeSelect,
    write: async (request) => {
      engine.limits.checkStorageQuota(request.database);
      return engine.seriesWrites.write(request);
    },
    access: { users: engine.seriesUsers, keys: engine.seriesKeys, changes: engine.users.changes },
    limits: queryLimits(deps.settings),
    memory,
    spooler: deps.spooler,
    stats: () => seriesStatistics(engine.seriesModels, queries.registry),
    diagnostics: () => serverDiagnostics(clock),
    work: {
      state: (...work) => engine.seriesWork.users.state(...work),
      reports: () => engine.seriesWork.eachReport(),
    },
    rules: engine.seriesWork.rules,
    runContinuous: (statement) => engine.seriesWork.runContinuous(statement),
    onDefined: (statement) => {
      const { kind } = statement;
      if (kind === "create continuous query" || kind === "create binding")
        engine.seriesWork.taskCreated(statement);
      else engine.seriesWork.definitionsChanged();
      if (changesPolicies.has(kind) || kind === "alter measurement") deps.onPolicies();
    },
  });
  return queries;
}
