/**
 * Lists InfluxDB subscriptions for the summary. They are never copied, because the target would
 * start sending its points to other hosts.
 */
import { isCronosError } from "../../base/errors.ts";
import { runInfluxQuery } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/**
 * Returns a label for each subscription. Destinations are omitted because they may contain
 * passwords.
 */
export async function fetchSubscriptionLabels(
  link: TransferHttpClient,
  database: string | undefined,
  tally: TransferProgressTracker,
): Promise<string[]> {
  const tables = await runInfluxQuery(link, "SHOW SUBSCRIPTIONS").catch((error: unknown) => {
    if (!isCronosError(error, "PERMISSION_DENIED")) throw error;
    tally.note("Subscriptions are not copied, and only administrators can list them");
    return [];
  });
  return tables.flatMap(({ name: own = "", values = [] }) => {
    if (database === undefined ? own === "_internal" : own !== database) return [];
    return values.map(([policy, name]) => {
      return `Subscription ${String(name)} of ${own}.${String(policy)}`;
    });
  });
}
