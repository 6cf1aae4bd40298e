/** Pages through schedules. A response may have fewer than requested even if more follow. */
import { callApi } from "./call.ts";
import type { ApiResponse, ApiParams } from "./call.ts";

/** Fetches pages until it has `limit` schedules or reaches the end. */
export async function readSchedules(
  query: ApiParams<"listSchedules"> & { readonly limit: number },
  signal?: AbortSignal,
): Promise<ApiResponse<"listSchedules">> {
  let read = await callApi("listSchedules", query, signal);
  while (read.next !== undefined && read.schedules.length < query.limit) {
    const rest = { ...query, after: read.next, limit: query.limit - read.schedules.length };
    const page = await callApi("listSchedules", rest, signal);
    read = { ...page, schedules: [...read.schedules, ...page.schedules] };
  }
  return read;
}

/**
 * Finds a schedule by exact name. The server only searches by substring, so this may need several
 * pages.
 */
export async function findSchedule(
  { topic, name }: { readonly topic: string; readonly name: string },
  signal?: AbortSignal,
): Promise<ApiResponse<"listSchedules">["schedules"][number] | undefined> {
  let after: string | undefined;
  do {
    const page = await callApi("listSchedules", { topic, search: name, after, limit: 100 }, signal);
    // Schedules are sorted by name.
    const found = page.schedules.find((each) => each.name >= name);
    if (found !== undefined) return found.name === name ? found : undefined;
    after = page.next;
  } while (after !== undefined);
  return undefined;
}
