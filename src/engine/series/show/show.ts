/** Dispatches SHOW statements to their implementations. */
import type { Statement } from "../../../influxql/ast.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { QueryRegistry } from "../results/query-registry.ts";
import type { ShowContext } from "../state/statement-context.ts";
import { showCardinality } from "./show-cardinality.ts";
import { showFieldTypes } from "./show-field-types.ts";
import {
  showFieldKeys,
  showMeasurements,
  showSeries,
  showTagKeys,
  showTagValues,
} from "./show-schema.ts";
import type { LazyShowResult } from "./show-schema.ts";
import {
  showBindings,
  showContinuousQueries,
  showDatabases,
  showModuleStatistics,
  showRetentionPolicies,
  showQueries,
  showShardGroups,
  showShards,
  showStandingQueries,
  showSubscriptions,
} from "./show-server.ts";
import type { ShowTasksDependencies, ModuleStatistics } from "./show-server.ts";

export interface ShowDependencies extends ShowTasksDependencies {
  readonly state: ShowContext;
  readonly registry: QueryRegistry;
  readonly stats: () => readonly ModuleStatistics[];
  readonly diagnostics: () => readonly ModuleStatistics[];
}

/** Returns the result of a SHOW statement. Throws for an unsupported statement. */
export function executeShow(statement: Statement, deps: ShowDependencies): LazyShowResult {
  const { state, registry, asker } = deps;
  switch (statement.kind) {
    case "show databases":
      return showDatabases(state, asker);
    case "show retention policies":
      return showRetentionPolicies(statement, state);
    case "show measurements":
      return showMeasurements(statement, state);
    case "show series":
      return showSeries(statement, state);
    case "show tag keys":
      return showTagKeys(statement, state);
    case "show tag values":
      return showTagValues(statement, state);
    case "show field keys":
      return (statement.isByTime === true ? showFieldTypes : showFieldKeys)(statement, state);
    case "show cardinality":
      return showCardinality(statement, state);
    case "show continuous queries":
      return showContinuousQueries(deps);
    case "show subscriptions":
      return showSubscriptions(deps);
    case "show bindings":
      return showBindings(statement, deps);
    case "show standing queries":
      return showStandingQueries(deps.work?.reports?.() ?? []);
    case "show queries":
      return showQueries(registry, asker);
    case "show shards":
      return showWithWindows(showShards, state);
    case "show shard groups":
      return showWithWindows(showShardGroups, state);
    case "show stats":
      return showModuleStatistics(deps.stats(), statement.module);
    case "show diagnostics":
      return showModuleStatistics(deps.diagnostics(), statement.module);
    default:
      throw seriesError("INVALID_ARGUMENT", `${statement.kind.toUpperCase()} is not supported`);
  }
}

function* showWithWindows(tablesOf: typeof showShards, state: ShowContext): LazyShowResult {
  yield* tablesOf(state, yield* state.wait(state.models.points.windows()));
}
