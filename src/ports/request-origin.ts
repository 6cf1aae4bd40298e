/**
 * An origin tells a later step, such as a commit or a call on another shard, which request it works
 * for, so that the report of a stall can name it. It is one string, because it is sent with each call:
 *
 *   the client's address [ tab, the request's operation ]
 */
import type { Work, WorkDescription } from "./stall-detector.ts";

export function requestOrigin(address: string, operation: string): string {
  return `${address}\t${operation}`;
}

/** Returns the work for a step whose name gives way to that of any work which begins inside of it. */
export function stepOfRequest(step: string, origin: string | undefined): Work {
  if (origin === undefined)
    return { client: {}, isFallback: true, describe: () => ({ operation: step }) };
  const tab = origin.indexOf("\t");
  const client = tab < 0 ? origin : origin.slice(0, tab);
  const describe = (): WorkDescription => {
    return { operation: tab < 0 ? step : `${step}, started by ${origin.slice(tab + 1)}`, client };
  };
  return { client, origin, isFallback: true, describe };
}
