/** Lists the measurements that a SELECT reads. */
import type { Measurement, Source } from "./ast.ts";

/** Returns all measurements in the sources, including the sources of subqueries. */
export function measurementsInSources(sources: readonly Source[]): Measurement[] {
  return sources.flatMap((source) => {
    switch (source.kind) {
      case "measurement":
        return [source];
      case "subquery":
        return measurementsInSources(source.statement.sources);
      default:
        return measurementsInSources(source.sources);
    }
  });
}
