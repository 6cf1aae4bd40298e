/** Continuous queries of a server that speaks InfluxQL, as the statements that create them. */
import { isCronosError } from "../../base/errors.ts";
import { ask } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

export interface ContinuousQuery {
  readonly database: string;
  readonly text: string;
  /** For messages; no other query has it. */
  readonly place: string;
}

export async function continuousQueries(link: ServerLink): Promise<ContinuousQuery[]> {
  const tables = await ask(link, "SHOW CONTINUOUS QUERIES");
  return tables.flatMap(({ name: database = "", values = [] }) => {
    return values.map(([name, text]) => {
      const place = `Continuous query ${String(name)} of ${database}`;
      return { database, text: String(text), place };
    });
  });
}

/** One that the server does not take is counted as refused. */
export async function createQuery(
  link: ServerLink,
  { text, place }: Omit<ContinuousQuery, "database">,
  tally: TransferTally,
): Promise<boolean> {
  try {
    await ask(link, text);
    return true;
  } catch (error) {
    if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    tally.refuse(place, error.message);
    return false;
  }
}
