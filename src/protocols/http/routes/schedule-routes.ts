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
  payloadFromBody,
  ScheduleBodySchema,
  scheduleToJson,
  StoredScheduleSchema,
  timeSchema,
  timeFieldsToUnixMs,
  topicNameSchema,
} from "../event-json.ts";
import { parseEventFilter, timeRangeFieldSchemas } from "../monitor/filter-fields.ts";
import { findMonitor, requireMonitor } from "../monitor/monitor-of.ts";
import type { HttpBackend, RouteResult } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { publishBytesMax, publishReceiptFieldSchemas } from "./publish-routes.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";

const DAY_MS = 86_400_000;

const scheduleName = stringSchema({
  description: "Name of the schedule, unique in its topic",
  minLength: 1,
  maxLength: SCHEDULE_NAME_CHARACTERS_MAX,
});
const params = objectSchema({ topic: topicNameSchema, name: scheduleName });
const search = optionalSchema(
  stringSchema({
    description: "Text in the name or the topic, in any letter case",
    maxLength: 1000,
  }),
);
const Schedules = objectSchema({
  schedules: arraySchema(StoredScheduleSchema),
  next: optionalSchema(nextPageTokenSchema),
  total: optionalSchema(
    integerSchema({ description: "Total of all pages; with search, limit or after" }),
  ),
});
const RunReceipt = objectSchema(
  { id: stringSchema(), ...publishReceiptFieldSchemas },
  { title: "RunReceipt" },
);

const putSchedule = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}/schedules/{name}",
  operation: eventOperations.schedule,
  summary: "Create or replace a recurring schedule; its runs are events of the topic",
  params,
  body: ScheduleBodySchema,
  bodyBytesMax: publishBytesMax,
  responses: { 200: jsonResponseSpec("The schedule with its next run", StoredScheduleSchema) },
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
  query: objectSchema({
    topic: optionalSchema(topicNameSchema),
    search,
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: { 200: jsonResponseSpec("The schedules", Schedules) },
  async handle({ query }, backend) {
    if (Object.keys(query).every((name) => name === "topic")) {
      const all = await backend.events.listSchedules(query.topic);
      return okResponse({ schedules: await schedulesJson(all, backend) });
    }
    const page = await requireMonitor(backend).schedules(query);
    return okResponse({ ...page, schedules: page.schedules.map(scheduleToJson) });
  },
});

const Run = objectSchema(
  {
    at: integerSchema(),
    outcome: enumSchema(scheduleRunOutcomes, {
      description:
        "late: published a second or more after its time; missed: the server was not running; " +
        "skipped: the run before it was not finished; refused: a quota rejected it",
    }),
    id: optionalSchema(stringSchema({ description: "Id of its event" })),
    publishedAt: optionalSchema(integerSchema()),
  },
  { title: "ScheduleRun" },
);

const ScheduleRuns = objectSchema(
  {
    topic: stringSchema(),
    name: stringSchema(),
    runs: arraySchema(Run, {
      description: "Oldest first; the 100 past and 100 planned nearest to now",
    }),
    isCut: booleanSchema({ description: "There are more between from and to, or may have been" }),
  },
  { title: "ScheduleRuns" },
);

const listScheduleRuns = defineRoute({
  method: "GET",
  path: "/api/v1/schedules/runs",
  operation: eventOperations.listSchedules,
  summary: "The runs of schedules: on time, late, missed, skipped, refused and planned",
  query: objectSchema({
    ...timeRangeFieldSchemas("default a day before and after now;"),
    topic: optionalSchema(topicNameSchema),
    name: optionalSchema(scheduleName),
    search,
    limit: optionalSchema(
      integerSchema({
        description: `Maximum number of schedules; at most ${SCHEDULES_PER_RUNS_PAGE_MAX} are returned`,
      }),
    ),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page, in the order of topic and name",
      objectSchema({
        schedules: arraySchema(ScheduleRuns),
        next: optionalSchema(nextPageTokenSchema),
        total: integerSchema(),
      }),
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
  query: objectSchema({
    cron: cronExpressionSchema,
    timeZone: optionalSchema(stringSchema({ description: "IANA time zone; default UTC" })),
    count: optionalSchema(
      integerSchema({ description: "Default 10", minimum: 1, maximum: CRON_PREVIEW_INSTANTS_MAX }),
    ),
    from: optionalSchema(timeSchema("run times after it; default now")),
    startAt: optionalSchema(timeSchema("no run before")),
    endAt: optionalSchema(timeSchema("no run at or after")),
  }),
  responses: {
    200: jsonResponseSpec("Unix ms", objectSchema({ instants: arraySchema(integerSchema()) })),
  },
  async handle({ query: { count, from, startAt, endAt, ...line } }, { events }) {
    const input = { ...line, ...timeFieldsToUnixMs("query", { startAt, endAt }) };
    const options = { ...withoutUndefined({ count }), ...timeFieldsToUnixMs("query", { from }) };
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
    responses: { 200: jsonResponseSpec("The schedule", StoredScheduleSchema) },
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
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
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
  const listed = (await findMonitor(backend)?.withLastRuns(schedules)) ?? schedules;
  return mapInSlices(backend, listed, (schedule) => scheduleToJson(schedule));
}

async function scheduleResponse(schedule: Schedule, backend: HttpBackend): Promise<RouteResult> {
  const [body = {}] = await schedulesJson([schedule], backend);
  return okResponse(body);
}

function scheduleInput(
  topic: string,
  name: string,
  body: InferSchemaValue<typeof ScheduleBodySchema>,
): ScheduleInput {
  const { startAt, endAt, payloadBase64: _, ...rest } = body;
  const payload = payloadFromBody(body, "body");
  return { ...rest, topic, name, payload, ...timeFieldsToUnixMs("body", { startAt, endAt }) };
}
