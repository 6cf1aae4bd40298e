/**
 * Paginates ListSchedules for requests with a limit or a page token. Pages are ordered by topic and
 * name, and stay within the message size that clients accept. Other requests get all schedules in
 * one response.
 */
import type { Schedule } from "../../../engine/events/events-api.ts";
import { resolvePageLimit, throwInvalidPageToken } from "../../../engine/common/page.ts";
import {
  PageByteBudget,
  estimateEventResponseBytes,
} from "../../../models/events/topics/page-size.ts";
import { scheduleToMessage } from "../messages/convert-messages.ts";
import type { ListSchedulesRequest, ListSchedulesResponse } from "../messages/messages.ts";

/**
 * The estimated size of a schedule's other fields, such as its cron expression, time zone and
 * times.
 */
const SCHEDULE_OVERHEAD_BYTES = 400;

/** Returns the requested page of `schedules`. */
export function paginateSchedules(
  schedules: readonly Schedule[],
  { limit, page_token: token }: ListSchedulesRequest,
): ListSchedulesResponse {
  if (limit === 0 && token === "") {
    return { schedules: schedules.map(scheduleToMessage), next_page_token: "" };
  }
  const after = token === "" ? "" : sortKeyFromToken(token);
  const rest = schedules
    .map((schedule) => ({ schedule, place: sortKey(schedule) }))
    .filter((each) => each.place > after)
    .toSorted((a, b) => (a.place < b.place ? -1 : 1));
  const budget = new PageByteBudget();
  const most = resolvePageLimit(limit === 0 ? undefined : limit);
  const over = rest.findIndex(({ schedule }, index) => {
    return index === most || !budget.take(scheduleBytes(schedule));
  });
  const page = over < 0 ? rest : rest.slice(0, over);
  const last = over < 0 ? undefined : page.at(-1);
  return {
    schedules: page.map(({ schedule }) => scheduleToMessage(schedule)),
    next_page_token: last === undefined ? "" : Buffer.from(last.place).toString("base64url"),
  };
}

/**
 * Returns a schedule's sort key, which is unique whatever characters the topic and name contain.
 */
function sortKey({ topic, name }: Schedule): string {
  return JSON.stringify([topic, name]);
}

function sortKeyFromToken(token: string): string {
  const text = Buffer.from(token, "base64url").toString();
  if (!text.startsWith('["')) throwInvalidPageToken(token);
  return text;
}

function scheduleBytes(schedule: Schedule): number {
  return estimateEventResponseBytes({ ...schedule, id: schedule.name }) + SCHEDULE_OVERHEAD_BYTES;
}
