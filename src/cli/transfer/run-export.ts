/**
 * Implements `cronosdb export csv`, `ndjson` and `influx` by choosing the exporter that matches the
 * flags.
 */
import { CronosError } from "../../base/errors.ts";
import { copyInflux } from "./copy-influx.ts";
import { exportDocumentsAsNdjson, exportDocumentsAsCsv } from "./export-documents.ts";
import { exportPoints, exportQuery } from "./export-series.ts";
import { withOutputFileWriter } from "./output.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { ServerConnectionOptions } from "./transfer-http-client.ts";
import { reportFieldTypeChangeLosses } from "./field-type-change-losses.ts";
import { reportOmittedRuleFiles } from "./rule-files.ts";
import { fetchSubscriptionLabels } from "./subscriptions.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface ExportFlags extends ServerConnectionOptions {
  readonly format: "csv" | "ndjson" | "influx";
  readonly bucket?: string;
  readonly namespace?: string;
  readonly filter?: string;
  readonly query?: string;
  readonly db?: string;
  readonly bom?: boolean;
  readonly plain?: boolean;
}

export async function runExport(
  file: string,
  given: ExportFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const { format, bucket, namespace, filter, query, db: database } = given;
  const link = new TransferHttpClient(given);
  for (const itemLabel of format === "influx"
    ? await fetchSubscriptionLabels(link, database, tally)
    : []) {
    tally.note(`Left out: ${itemLabel}`);
  }
  if (format === "influx") await reportOmittedRuleFiles(link, database, tally);
  if (format === "influx" && /^https?:\/\//.test(file)) {
    const to = new TransferHttpClient({ server: file });
    await copyInflux({ from: link, to, database, isDryRun: false }, tally);
    return reportFieldTypeChangeLosses(link, database, tally);
  }
  await withOutputFileWriter(file, async (write) => {
    if (format === "influx") return exportPoints({ link, database }, write, tally);
    if ((bucket === undefined) === (query === undefined)) {
      throw new CronosError("INVALID_ARGUMENT", "Say --bucket name, or --query with a statement");
    }
    if (given.bom === true) await write("\ufeff");
    const isPlain = given.plain === true;
    if (query !== undefined) {
      return exportQuery({ link, database, query, format, isPlain }, write, tally);
    }
    const source = { link, isPlain, place: { bucket: bucket ?? "", namespace, filter } };
    return (format === "csv" ? exportDocumentsAsCsv : exportDocumentsAsNdjson)(
      source,
      write,
      tally,
    );
  });
}
