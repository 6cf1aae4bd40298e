/**
 * Implements `cronosdb import influx`, which imports a line protocol file or the contents of a
 * running InfluxDB.
 */
import { isCronosError } from "../../base/errors.ts";
import { copyInflux } from "./copy-influx.ts";
import { copyUsers } from "./copy-users.ts";
import { LineProtocolImporter } from "./line-file.ts";
import { openRepeatableInput } from "./repeatable-input.ts";
import { listDatabases as databasesOf } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { reportFieldTypeChangeLosses } from "./field-type-change-losses.ts";
import { reportOmittedRuleFiles } from "./rule-files.ts";
import { fetchSubscriptionLabels } from "./subscriptions.ts";
import type { TransferFlags } from "./transfer-options.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface InfluxImportFlags extends TransferFlags {
  readonly db?: string;
  readonly policy?: string;
  readonly precision?: string;
}

export async function importInflux(
  source: string,
  given: InfluxImportFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const { db: database, policy, precision, dryRun: isDryRun = false } = given;
  const to = new TransferHttpClient(given);
  if (/^https?:\/\//.test(source)) {
    const from = new TransferHttpClient({ server: source });
    const isAbsent = isDryRun && !(await isReachable(to, tally));
    const databases = await copyInflux({ from, to, database, isDryRun, isAbsent }, tally);
    const wanted = await fetchSubscriptionLabels(from, database, tally);
    const known =
      isAbsent || wanted.length === 0 ? [] : await fetchSubscriptionLabels(to, database, tally);
    for (const subscriptionLabel of wanted.filter((each) => !known.includes(each))) {
      tally.refuse(
        subscriptionLabel,
        "it would send points to other hosts: use CREATE SUBSCRIPTION if needed",
      );
    }
    await reportOmittedRuleFiles(from, database, tally);
    await reportFieldTypeChangeLosses(from, database, tally);
    const isWholeServer = database === undefined;
    return copyUsers({ from, to, databases, isWholeServer, isDryRun, isAbsent }, tally);
  }
  const target = {
    isDryRun,
    ...(database === undefined ? {} : { database }),
    ...(policy === undefined ? {} : { policy }),
    ...(precision === undefined ? {} : { precision }),
  };
  const input = await openRepeatableInput(source, tally.read);
  try {
    await new LineProtocolImporter(to, target, tally).write(() => input.read());
  } finally {
    input.close();
  }
}

async function isReachable(
  link: TransferHttpClient,
  tally: TransferProgressTracker,
): Promise<boolean> {
  try {
    await databasesOf(link);
    return true;
  } catch (error) {
    if (!isCronosError(error, "UNAVAILABLE")) throw error;
    tally.note(`${error.message}. The dry run assumes an empty server`);
    return false;
  }
}
