/**
 * Selects the points that a subscription sends: the points in its retention policy that match its
 * condition.
 */
import type { SeriesChunk } from "../../../influxql/result.ts";
import { parseCondition } from "../../../influxql/parse.ts";
import { buildMeasurementSource, buildSelectAll } from "../../../influxql/select-all.ts";
import type { Catalog, SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { policyNotFoundError } from "../../../models/series/catalog/series-error.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { StandingSelectRunner } from "./select-runner.ts";
import type { StoredSubscription } from "../state/definition-contents.ts";
import type { SubscriptionFilter } from "./subscription-sender.ts";

export interface SubscriptionFilterDependencies {
  readonly catalog: Catalog;
  readonly database: SeriesDatabase;
  readonly runner: Pick<StandingSelectRunner, "batches">;
}

/** Throws NOT_FOUND if the subscription's policy was dropped. */
export function createSubscriptionFilter(
  { content }: NamedCatalogObject<StoredSubscription>,
  { catalog, database, runner }: SubscriptionFilterDependencies,
): SubscriptionFilter {
  const policy = catalog.policy(database, content.policy);
  if (policy === undefined) throw policyNotFoundError(content.policy);
  const condition = content.condition === undefined ? undefined : parseCondition(content.condition);
  const defaults = { database: database.name, policy: policy.name };
  return async function* filter(all): AsyncGenerator<SeriesChunk, undefined> {
    const batches = all.filter(({ policyId }) => policyId === policy.id);
    for (const id of measurementsOf(batches)) {
      const name = catalog.measurementById(id)?.name;
      if (name === undefined) continue;
      // Query each measurement separately, because a field name may have different types in
      // different measurements.
      yield* runner.batches(
        { ...buildSelectAll([buildMeasurementSource(name)]), condition },
        defaults,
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
