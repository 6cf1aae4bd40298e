/** Collects the time-series statistics for SHOW STATS, SHOW DIAGNOSTICS and /debug/vars. */
import { productVersion } from "../../../base/product-version.ts";
import type { Clock } from "../../../ports/clock.ts";
import { printTime } from "../../../influxql/print-expression.ts";
import { formatGoDuration } from "../results/go-duration.ts";
import type { QueryRegistry } from "../results/query-registry.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { ModuleStatistics } from "./show-server.ts";

/** Returns the statistics of each module, ordered by module name. */
export function seriesStatistics(
  { catalog, index, storage, subscriptions }: SeriesModels,
  registry: QueryRegistry,
): readonly ModuleStatistics[] {
  const databases = catalog.databases.map((database): ModuleStatistics => {
    const measurements = [...catalog.measurements(database)];
    const series = measurements.reduce((sum, { id }) => sum + index.seriesCount(id), 0);
    const values = new Map([
      ["numMeasurements", measurements.length],
      ["numSeries", series],
    ]);
    return { name: "database", tags: [["database", database.name]], values };
  });
  const { bytes, points } = storage.headStats;
  const statsModule = (
    name: string,
    values: Readonly<Record<string, number>>,
  ): ModuleStatistics => {
    return { name, tags: [], values: new Map(Object.entries(values)) };
  };
  return [
    ...databases,
    statsModule("queryExecutor", {
      queriesActive: registry.list().length,
      queriesExecuted: registry.started,
    }),
    statsModule("storage", { headBytes: bytes, headPoints: points }),
    statsModule("subscriber", { subscriptions: subscriptions.list().length }),
  ];
}

export function serverDiagnostics(clock: Clock): readonly ModuleStatistics[] {
  const uptime = formatGoDuration(BigInt(Math.floor(clock.monotonic() * 1000)) * 1000n);
  const values = new Map([
    ["currentTime", printTime(BigInt(clock.now()) * 1_000_000n)],
    ["uptime", uptime],
    ["cronosdb_version", productVersion],
  ]);
  return [{ name: "system", tags: [], values }];
}
