/** Polls the names of the time series databases. */
import { queryRows } from "../../api/influxql.ts";
import { usePoll } from "../../state/poll.ts";
import type { Poll } from "../../state/poll.ts";

export function useDatabases(): Poll<string[]> {
  const load = async (signal: AbortSignal): Promise<string[]> => {
    const all = await queryRows<{ name: string }>({ text: "SHOW DATABASES", signal });
    return all.map(({ name }) => name);
  };
  return usePoll("databases", load, 30_000);
}
