/** Lists of schedules. An answer may have fewer than were asked for, although more follow. */
import { call } from "./call.ts";
import type { Answer, Given } from "./call.ts";

/** Reads on until it has `limit` schedules, or all. */
export async function readSchedules(
  query: Given<"listSchedules"> & { readonly limit: number },
  signal?: AbortSignal,
): Promise<Answer<"listSchedules">> {
  let read = await call("listSchedules", query, signal);
  while (read.next !== undefined && read.schedules.length < query.limit) {
    const rest = { ...query, after: read.next, limit: query.limit - read.schedules.length };
    const page = await call("listSchedules", rest, signal);
    read = { ...page, schedules: [...read.schedules, ...page.schedules] };
  }
  return read;
}

/** The server finds only by a part of the name, which any number of schedules may have. */
export async function findSchedule(
  { topic, name }: { readonly topic: string; readonly name: string },
  signal?: AbortSignal,
): Promise<Answer<"listSchedules">["schedules"][number] | undefined> {
  let after: string | undefined;
  do {
    const page = await call("listSchedules", { topic, search: name, after, limit: 100 }, signal);
    // Pages are in the order of names.
    const found = page.schedules.find((each) => each.name >= name);
    if (found !== undefined) return found.name === name ? found : undefined;
    after = page.next;
  } while (after !== undefined);
  return undefined;
}
