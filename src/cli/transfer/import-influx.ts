/** `cronosdb import influx`: points of a file, or all of a running server. */
import { copyInflux } from "./copy-influx.ts";
import { copyUsers } from "./copy-users.ts";
import { LineFile } from "./line-file.ts";
import { repeatableInput } from "./repeatable-input.ts";
import { ServerLink } from "./server-link.ts";
import { reportSetTypes } from "./set-type-losses.ts";
import type { TransferGiven } from "./transfer-options.ts";
import type { TransferTally } from "./transfer-tally.ts";

export interface InfluxGiven extends TransferGiven {
  readonly db?: string;
  readonly policy?: string;
  readonly precision?: string;
}

export async function importInflux(
  source: string,
  given: InfluxGiven,
  tally: TransferTally,
): Promise<void> {
  const { db: database, policy, precision, dryRun: isDryRun = false } = given;
  const to = new ServerLink(given);
  if (/^https?:\/\//.test(source)) {
    const from = new ServerLink({ server: source });
    const databases = await copyInflux({ from, to, database, isDryRun }, tally);
    await reportSetTypes(from, database, tally);
    const isWholeServer = database === undefined;
    return copyUsers({ from, to, databases, isWholeServer, isDryRun }, tally);
  }
  const target = {
    isDryRun,
    ...(database === undefined ? {} : { database }),
    ...(policy === undefined ? {} : { policy }),
    ...(precision === undefined ? {} : { precision }),
  };
  const input = await repeatableInput(source, tally.read);
  try {
    await new LineFile(to, target, tally).write(() => input.read());
  } finally {
    input.close();
  }
}
