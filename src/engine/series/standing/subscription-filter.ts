/**
 * Selects the points that a subscription sends: the points in its retention policy that match its
 * condition.
 */
import { pushToMapList } from "../../../base/maps.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { parseCondition } from "../../../influxql/parse.ts";
import { buildMeasurementSource, buildSelectAll } from "../../../influxql/select-all.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { StandingSelectRunner } from "./select-runner.ts";
import type { StoredSubscription } from "../state/definition-contents.ts";
import type { SubscriptionFilter } from "./subscription-sender.ts";

export interface SubscriptionFilterDependencies {
  readonly catalog: Catalog;
  readonly runner: Pick<StandingSelectRunner, "batches" | "turn">;
}

export function createSubscriptionFilter(
  { databaseId, content }: NamedCatalogObject<StoredSubscription>,
  { catalog, runner }: SubscriptionFilterDependencies,
): SubscriptionFilter {
  const condition = content.condition === undefined ? undefined : parseCondition(content.condition);
  return async function* filter(all): AsyncGenerator<SeriesChunk, undefined> {
    // The runner caches its work by the list of batches, so all queries must get the same one.
    const byPolicy = new Map<number, WriteBatch[]>();
    for (const batch of all) pushToMapList(byPolicy, batch.policyId, batch);
    for (const id of measurementsOf(all)) {
      await runner.turn();
      // The database may be renamed at any time, and the policy may be dropped and created again.
      const database = catalog.databaseById(databaseId);
      const policy = database && catalog.policy(database, content.policy);
      if (database === undefined || policy === undefined) return undefined;
      const measurement = catalog.measurementById(id);
      const batches = byPolicy.get(policy.id);
      if (batches === undefined) return undefined;
      if (measurement?.databaseId !== databaseId) continue;
      // Query each measurement separately, because a field name may have different types in
      // different measurements.
      yield* runner.batches(
        { ...buildSelectAll([buildMeasurementSource(measurement.name)]), condition },
        { database: database.name, policy: policy.name },
        batches,
      );
    }
    return undefined;
  };
}

function measurementsOf(batches: readonly WriteBatch[]): Set<number> {
  const ids = new Set<number>();
  for (const { rows, measurementIds } of batches) {
    for (let row = 0; row < rows; row++) ids.add(measurementIds[row] as number);
  }
  return ids;
}
