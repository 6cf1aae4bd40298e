/** Names the rule files that a transfer leaves out. A copy of them would publish each alert twice. */
import { isCronosError } from "../../base/errors.ts";
import { resolveDatabaseNames, runInfluxQuery } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export async function reportOmittedRuleFiles(
  link: TransferHttpClient,
  wanted: string | undefined,
  tally: TransferProgressTracker,
): Promise<void> {
  for (const database of await resolveDatabaseNames(link, wanted)) {
    const tables = await runInfluxQuery(link, "SHOW RULES", database).catch((error: unknown) => {
      if (isCronosError(error, "PERMISSION_DENIED"))
        tally.note(`Rules are not copied, and this user cannot list those of ${database}`);
      // InfluxDB and earlier releases do not know the statement.
      else if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      return [];
    });
    const files = tables.flatMap(({ columns, values = [] }) => {
      return values.map((row) => String(row[columns.indexOf("file")]));
    });
    for (const file of new Set(files))
      tally.note(`Left out: Rule file ${file} of ${database}; load it with cronosdb rules`);
  }
}
