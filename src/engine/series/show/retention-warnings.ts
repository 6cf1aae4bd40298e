/** Warns about the data that a shortened retention policy will delete, and says how to keep it. */
import type { Statement } from "../../../influxql/ast.ts";
import { formatDuration } from "../../../influxql/duration.ts";
import { printTime } from "../../../influxql/print-expression.ts";
import { quoteName } from "../../../influxql/quote.ts";
import { windowExpiryTime } from "../../../models/series/catalog/retention-grace.ts";
import { HOUR_NS_BIGINT } from "../../../models/series/catalog/series-time.ts";
import type { StatementMessage } from "../results/query-result.ts";
import { resolveStatementDatabase } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";

/**
 * Returns a warning for each shortened policy that is still in its grace period. Only ALTER
 * RETENTION POLICY and SHOW RETENTION POLICIES get warnings.
 */
export function shortenedRetentionWarnings(
  statement: Statement,
  state: SeriesStatementContext,
): StatementMessage[] {
  const { kind } = statement;
  if (kind !== "alter retention policy" && kind !== "show retention policies") return [];
  const { name: database, policies } = resolveStatementDatabase(state, statement.database);
  const notes: StatementMessage[] = [];
  for (const policy of policies) {
    const { grace, windowHours } = policy;
    if (grace === undefined || grace.until <= state.now) continue;
    const ends = state.models.storage
      .windows(policy.id)
      .map(({ startHour }) => BigInt(startHour + windowHours) * HOUR_NS_BIGINT)
      .filter((end) => windowExpiryTime(policy, end) === grace.until);
    if (ends.length === 0) continue;
    const newest = ends.reduce((a, b) => (a > b ? a : b));
    const name = quoteName(policy.name);
    const duration = grace.duration === 0n ? "INF" : formatDuration(grace.duration);
    const text =
      `shards of ${name} with points before ${printTime(newest)}, ${ends.length} in all, are ` +
      `deleted at ${printTime(grace.until)}; to keep them, run ALTER RETENTION POLICY ${name} ` +
      `ON ${quoteName(database)} DURATION ${duration}`;
    notes.push({ level: "warning", text });
  }
  return notes;
}
