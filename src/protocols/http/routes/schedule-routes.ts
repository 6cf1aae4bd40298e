/** The routes for recurring schedules, which publish events according to a cron expression. */
import { withoutUndefined } from "../../../base/without-undefined.ts";
import type { Schedule, ScheduleInput } from "../../../engine/events/events-api.ts";
import { SCHEDULES_PER_RUNS_PAGE_MAX } from "../../../engine/monitor/schedule-lists.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { admitEvents } from "../admit-request.ts";
import { CRON_PREVIEW_INSTANTS_MAX } from "../../../models/events/schedules/cron.ts";
import { scheduleRunOutcomes } from "../../../models/events/schedules/past-runs.ts";
import { SCHEDULE_NAME_CHARACTERS_MAX } from "../../../models/events/schedules/schedule.ts";
import {
  cronExpressionSchema,
  payloadOf,
  ScheduleBody,
  scheduleJson,
  StoredScheduleBody,
  timeSchema,
  timesInMs,
  topicNameSchema,
} from "../event-json.ts";
import { parseEventFilter, timeRangeFields } from "../monitor/filter-fields.ts";
import { findMonitor, requireMonitor } from "../monitor/monitor-of.ts";
import type { HttpBackend, RouteResult } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, boolean, integer, object, oneOf, optional, string } from "../schema.ts";
import type { ValueOf } from "../schema.ts";
import { afterTokenSchema, pageLimitSchema, nextTokenSchema } from "./event-routes.ts";
import { publishBytesMax, receiptFields } from "./publish-routes.ts";

const DAY_MS = 86_400_000;

const scheduleName = string({
  description: "Name of the schedule, unique in its topic",
  minLength: 1,
  maxLength: SCHEDULE_NAME_CHARACTERS_MAX,
});
const params = object({ topic: topicNameSchema, name: scheduleName });
const search = optional(
  string({ description: "Text in the name or the topic, in any letter case", maxLength: 1000 }),
);
const Schedules = object({
  schedules: array(StoredScheduleBody),
  next: optional(nextTokenSchema),
  total: optional(integer({ description: "Total of all pages; with search, limit or after" })),
});
const RunReceipt = object({ id: string(), ...receiptFields }, { title: "RunReceipt" });

const putSchedule = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}/schedules/{name}",
  operation: eventOperations.schedule,
  summary: "Create or replace a recurring schedule; its runs are events of the topic",
  params,
  body: ScheduleBody,
  bodyBytesMax: publishBytesMax,
  responses: { 200: jsonResponseSpec("The schedule with its next run", StoredScheduleBody) },
  async handle({ params: { topic, name }, body }, backend) {
    return scheduleResponse(
      await backend.events.schedule(scheduleInput(topic, name, body)),
      backend,
    );
  },
});

const listSchedules = defineRoute({
  method: "GET",
  path: "/api/v1/schedules",
  operation: eventOperations.listSchedules,
  summary: "All recurring schedules, or those of a topic; in pages with search, limit or after",
  query: object({
    topic: optional(topicNameSchema),
    search,
    limit: optional(pageLimitSchema),
    after: optional(afterTokenSchema),
  }),
  responses: { 200: jsonResponseSpec("The schedules", Schedules) },
  async handle({ query }, backend) {
    if (Object.keys(query).every((name) => name === "topic")) {
      const all = await backend.events.listSchedules(query.topic);
      return okResponse({ schedules: await schedulesJson(all, backend) });
    }
    const page = await requireMonitor(backend).schedules(query);
    return okResponse({ ...page, schedules: page.schedules.map(scheduleJson) });
  },
});

const Run = object(
  {
    at: integer(),
    outcome: oneOf(scheduleRunOutcomes, {
      description:
        "late: published a second or more after its time; missed: the server was not running; " +
        "skipped: the run before it was not finished; refused: a quota rejected it",
    }),
    id: optional(string({ description: "Id of its event" })),
    publishedAt: optional(integer()),
  },
  { title: "ScheduleRun" },
);

const ScheduleRuns = object(
  {
    topic: string(),
    name: string(),
    runs: array(Run, { description: "Oldest first; the 100 past and 100 planned nearest to now" }),
    isCut: boolean({ description: "There are more between from and to, or may have been" }),
  },
  { title: "ScheduleRuns" },
);

const listScheduleRuns = defineRoute({
  method: "GET",
  path: "/api/v1/schedules/runs",
  operation: eventOperations.listSchedules,
  summary: "The runs of schedules: on time, late, missed, skipped, refused and planned",
  query: object({
    ...timeRangeFields("default a day before and after now;"),
    topic: optional(topicNameSchema),
    name: optional(scheduleName),
    search,
    limit: optional(
      integer({
        description: `Maximum number of schedules; at most ${SCHEDULES_PER_RUNS_PAGE_MAX} are returned`,
      }),
    ),
    after: optional(afterTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page, in the order of topic and name",
      object({ schedules: array(ScheduleRuns), next: optional(nextTokenSchema), total: integer() }),
    ),
  },
  async handle({ query }, backend) {
    const now = backend.clock.now();
    const { from, to, ...rest } = parseEventFilter(query, "query");
    return okResponse(
      await requireMonitor(backend).runs({
        ...rest,
        from: from ?? Math.max(0, Math.min(now, to ?? now) - DAY_MS),
        to: to ?? Math.max(now, from ?? now) + DAY_MS,
      }),
    );
  },
});

const previewSchedule = defineRoute({
  method: "GET",
  path: "/api/v1/schedules/preview",
  operation: eventOperations.previewSchedule,
  summary: "The next run times of a cron line, without storing anything",
  query: object({
    cron: cronExpressionSchema,
    timeZone: optional(string({ description: "IANA time zone; default UTC" })),
    count: optional(
      integer({ description: "Default 10", minimum: 1, maximum: CRON_PREVIEW_INSTANTS_MAX }),
    ),
    from: optional(timeSchema("run times after it; default now")),
    startAt: optional(timeSchema("no run before")),
    endAt: optional(timeSchema("no run at or after")),
  }),
  responses: { 200: jsonResponseSpec("Unix ms", object({ instants: array(integer()) })) },
  async handle({ query: { count, from, startAt, endAt, ...line } }, { events }) {
    const input = { ...line, ...timesInMs("query", { startAt, endAt }) };
    const options = { ...withoutUndefined({ count }), ...timesInMs("query", { from }) };
    return okResponse({ instants: await events.previewSchedule(input, options) });
  },
});

function pauseRoute(verb: "pause" | "resume", summary: string) {
  return defineRoute({
    method: "POST",
    path: `/api/v1/topics/{topic}/schedules/{name}/${verb}`,
    operation: eventOperations.pauseSchedule,
    summary,
    params,
    responses: { 200: jsonResponseSpec("The schedule", StoredScheduleBody) },
    async handle({ params: { topic, name } }, backend) {
      return scheduleResponse(
        await backend.events.pauseSchedule(topic, name, verb === "pause"),
        backend,
      );
    },
  });
}

const runSchedule = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/schedules/{name}/run",
  operation: eventOperations.runSchedule,
  summary: "Publish one run now, regardless of the cron line or a pause",
  params,
  responses: { 201: jsonResponseSpec("Partition and offset of the run's event", RunReceipt) },
  async handle({ params: { topic, name } }, backend) {
    admitEvents(backend, 1);
    return { status: 201, body: await backend.events.runSchedule(topic, name) };
  },
});

const deleteSchedule = defineRoute({
  method: "DELETE",
  path: "/api/v1/topics/{topic}/schedules/{name}",
  operation: eventOperations.deleteSchedule,
  summary: "Remove a schedule; its events that are already stored remain",
  params,
  responses: { 200: jsonResponseSpec("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { topic, name } }, { events }) {
    return okResponse({ deleted: await events.deleteSchedule(topic, name) });
  },
});

export const scheduleRoutes = defineRouteGroup("Schedules", {
  putSchedule,
  listSchedules,
  listScheduleRuns,
  previewSchedule,
  pauseSchedule: pauseRoute("pause", "Pause a schedule"),
  resumeSchedule: pauseRoute("resume", "Resume a paused schedule"),
  runSchedule,
  deleteSchedule,
});

/** Converts schedules to JSON, including the last run of each. */
async function schedulesJson(
  schedules: readonly Schedule[],
  backend: HttpBackend,
): Promise<object[]> {
  return ((await findMonitor(backend)?.withLastRuns(schedules)) ?? schedules).map(scheduleJson);
}

async function scheduleResponse(schedule: Schedule, backend: HttpBackend): Promise<RouteResult> {
  const [body = {}] = await schedulesJson([schedule], backend);
  return okResponse(body);
}

function scheduleInput(
  topic: string,
  name: string,
  body: ValueOf<typeof ScheduleBody>,
): ScheduleInput {
  const { startAt, endAt, payloadBase64: _, ...rest } = body;
  const payload = payloadOf(body, "body");
  return { ...rest, topic, name, payload, ...timesInMs("body", { startAt, endAt }) };
}
