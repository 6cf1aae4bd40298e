/** Implements the `topics`, `groups` and `schedules` commands. */
import type { GroupResponse, ScheduleResponse, TopicResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import { ageColumn, countColumn, printList, textColumn, timeColumn } from "../columns.ts";
import { ServerError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import type { CommandContext } from "../session.ts";
import type { Column } from "../table.ts";
import { groupColumns } from "./group-health.ts";
import type { GroupRow, GroupRates } from "./group-health.ts";

/** Each group's rates need a separate request, so they are fetched one page at a time. */
const GROUPS_PER_PAGE = 50;
/** The window for computing rates: three of the server's default sampling intervals. */
const RATE_WINDOW_MS = 30_000;

export const pausedColumn: Column<{ readonly paused: boolean }> = {
  name: "state",
  value: ({ paused }) => (paused ? "paused" : "active"),
};

export const topicColumns: readonly Column<TopicResponse>[] = [
  textColumn("topic", (row) => row.topic),
  countColumn("pending", (row) => row.pending),
  timeColumn("next", (row) => row.nextDueAt),
  countColumn("waiting", (row) => row.waiting),
  ageColumn("oldest", (row) => row.oldestDueAt),
  countColumn("out", (row) => row.out),
  countColumn("dead", (row) => row.dead),
  countColumn("groups", (row) => row.groups),
  pausedColumn,
];

export async function topics(run: CommandContext): Promise<void> {
  await printList<TopicResponse>(run, {
    pages: [await readTopics(run)],
    columns: topicColumns,
    empty: `No topics yet. Publishing creates one: ${run.session.commandPrefix}publish mail a1 hello`,
  });
}

export async function readTopics(run: CommandContext): Promise<readonly TopicResponse[]> {
  return (await run.get<{ topics: TopicResponse[] }>(apiPath`topics`)).topics;
}

export async function readGroups(
  run: CommandContext,
  topic?: string,
): Promise<readonly GroupResponse[]> {
  return (await run.get<{ groups: GroupResponse[] }>(apiPath`groups`, { topic })).groups;
}

export async function groups(run: CommandContext, given: ParsedArguments): Promise<void> {
  await printList<GroupRow>(run, {
    pages: withRates(run, await readGroups(run, given.text("topic"))),
    columns: groupColumns,
    jsonOf: ({ answer }) => answer,
    empty: "No groups yet. A group is created by its first consumer",
  });
}

async function* withRates(
  run: CommandContext,
  all: readonly GroupResponse[],
): AsyncGenerator<GroupRow[]> {
  for (let at = 0; at < all.length; at += GROUPS_PER_PAGE) {
    const rows = all.slice(at, at + GROUPS_PER_PAGE).map(async (answer) => {
      return { answer, pace: run.format === "table" ? await fetchRates(run, answer) : undefined };
    });
    yield Promise.all(rows);
  }
}

async function fetchRates(
  run: CommandContext,
  { topic, group }: GroupResponse,
): Promise<GroupRates | undefined> {
  const query = { topic, group, from: Date.now() - RATE_WINDOW_MS, bins: 1 };
  try {
    const rates = await run.get<Record<keyof GroupRates, number[]>>(apiPath`rates`, query);
    const [fired = 0] = rates.fired;
    const [acknowledged = 0] = rates.acknowledged;
    const [failed = 0] = rates.failed;
    return { fired, acknowledged, failed };
  } catch (error) {
    // Show the list without the rate columns instead of failing, especially on an overloaded
    // server.
    if (error instanceof ServerError) return undefined;
    throw error;
  }
}

export async function readSchedules(
  run: CommandContext,
  topic?: string,
): Promise<ScheduleResponse[]> {
  return (await run.get<{ schedules: ScheduleResponse[] }>(apiPath`schedules`, { topic }))
    .schedules;
}

export async function schedules(run: CommandContext, given: ParsedArguments): Promise<void> {
  await printList<ScheduleResponse>(run, {
    pages: [await readSchedules(run, given.text("topic"))],
    columns: [
      textColumn("topic", (row) => row.topic),
      textColumn("schedule", (row) => row.name),
      textColumn("cron", (row) => row.cron),
      textColumn("zone", (row) => row.timeZone),
      timeColumn("next", (row) => row.nextAt),
      countColumn("runs", (row) => row.runs),
      pausedColumn,
    ],
    empty: "No schedules",
  });
}
