/** Recurring schedules: events published by a cron line. */
import type { ScheduleInput } from "../../../engine/events/events-api.ts";
import { admitEvents } from "../admit-request.ts";
import { PREVIEW_COUNT_MAX } from "../../../models/events/schedules/cron.ts";
import { NAME_CHARACTERS_MAX } from "../../../models/events/schedules/schedule.ts";
import { cronLine, payloadOf, ScheduleBody, scheduleJson } from "../event-json.ts";
import { StoredScheduleBody, time, toMs, topicName } from "../event-json.ts";
import type { Route } from "../route.ts";
import { json, ok, route } from "../route.ts";
import { array, boolean, integer, object, optional, string } from "../schema.ts";
import type { ValueOf } from "../schema.ts";
import { publishBytesMax, receiptFields } from "./publish-routes.ts";

const scheduleName = string({
  description: "Name of the schedule, unique in its topic",
  minLength: 1,
  maxLength: NAME_CHARACTERS_MAX,
});
const params = object({ topic: topicName, name: scheduleName });
const Schedules = object({ schedules: array(StoredScheduleBody) });
const RunReceipt = object({ id: string(), ...receiptFields }, { title: "RunReceipt" });

const putSchedule = route({
  method: "PUT",
  path: "/api/v1/topics/{topic}/schedules/{name}",
  name: "putSchedule",
  tag: "Schedules",
  summary: "Create or replace a recurring schedule; its runs are events of the topic",
  params,
  body: ScheduleBody,
  bodyBytesMax: publishBytesMax,
  responses: { 200: json("The schedule with its next run", StoredScheduleBody) },
  async handle({ params: { topic, name }, body }, { events }) {
    return ok(scheduleJson(await events.schedule(scheduleInput(topic, name, body))));
  },
});

const listSchedules = route({
  method: "GET",
  path: "/api/v1/schedules",
  name: "listSchedules",
  tag: "Schedules",
  summary: "All recurring schedules, or those of a topic",
  query: object({ topic: optional(topicName) }),
  responses: { 200: json("The schedules", Schedules) },
  async handle({ query }, { events }) {
    return ok({ schedules: (await events.listSchedules(query.topic)).map(scheduleJson) });
  },
});

const previewSchedule = route({
  method: "GET",
  path: "/api/v1/schedules/preview",
  name: "previewSchedule",
  tag: "Schedules",
  summary: "The next run times of a cron line, without storing anything",
  query: object({
    cron: cronLine,
    timeZone: optional(string({ description: "IANA time zone; default UTC" })),
    count: optional(
      integer({ description: "Default 10", minimum: 1, maximum: PREVIEW_COUNT_MAX }),
    ),
    from: optional(time("run times after it; default now")),
    startAt: optional(time("no run before")),
    endAt: optional(time("no run at or after")),
  }),
  responses: { 200: json("Unix ms", object({ instants: array(integer()) })) },
  async handle({ query: { count, from, cron, timeZone, startAt, endAt } }, { events }) {
    const input = {
      cron,
      ...(timeZone === undefined ? {} : { timeZone }),
      ...bounds("query", { startAt, endAt }),
    };
    const options = {
      ...(count === undefined ? {} : { count }),
      ...(from === undefined ? {} : { from: toMs(from, "query.from") }),
    };
    return ok({ instants: await events.previewSchedule(input, options) });
  },
});

const pauseSchedule = route({
  method: "POST",
  path: "/api/v1/topics/{topic}/schedules/{name}/pause",
  name: "pauseSchedule",
  tag: "Schedules",
  summary: "Pause a schedule",
  params,
  responses: { 200: json("The schedule", StoredScheduleBody) },
  async handle({ params: { topic, name } }, { events }) {
    return ok(scheduleJson(await events.pauseSchedule(topic, name, true)));
  },
});

const resumeSchedule = route({
  method: "POST",
  path: "/api/v1/topics/{topic}/schedules/{name}/resume",
  name: "resumeSchedule",
  tag: "Schedules",
  summary: "Resume a paused schedule",
  params,
  responses: { 200: json("The schedule", StoredScheduleBody) },
  async handle({ params: { topic, name } }, { events }) {
    return ok(scheduleJson(await events.pauseSchedule(topic, name, false)));
  },
});

const runSchedule = route({
  method: "POST",
  path: "/api/v1/topics/{topic}/schedules/{name}/run",
  name: "runSchedule",
  tag: "Schedules",
  summary: "Publish one run now, regardless of the cron line or a pause",
  params,
  responses: { 201: json("Partition and offset of the run's event", RunReceipt) },
  async handle({ params: { topic, name } }, backend) {
    admitEvents(backend, 1);
    return { status: 201, body: await backend.events.runSchedule(topic, name) };
  },
});

const deleteSchedule = route({
  method: "DELETE",
  path: "/api/v1/topics/{topic}/schedules/{name}",
  name: "deleteSchedule",
  tag: "Schedules",
  summary: "Remove a schedule; its events that are already stored remain",
  params,
  responses: { 200: json("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { topic, name } }, { events }) {
    return ok({ deleted: await events.deleteSchedule(topic, name) });
  },
});

export const scheduleRoutes: readonly Route[] = [
  putSchedule,
  listSchedules,
  previewSchedule,
  pauseSchedule,
  resumeSchedule,
  runSchedule,
  deleteSchedule,
];

function scheduleInput(
  topic: string,
  name: string,
  body: ValueOf<typeof ScheduleBody>,
): ScheduleInput {
  const { startAt, endAt, payloadBase64: _, ...rest } = body;
  const payload = payloadOf(body, "body");
  return { ...rest, topic, name, payload, ...bounds("body", { startAt, endAt }) };
}

function bounds(
  field: string,
  { startAt, endAt }: Partial<Record<"startAt" | "endAt", number | string | undefined>>,
): { readonly startAt?: number; readonly endAt?: number } {
  return {
    ...(startAt === undefined ? {} : { startAt: toMs(startAt, `${field}.startAt`) }),
    ...(endAt === undefined ? {} : { endAt: toMs(endAt, `${field}.endAt`) }),
  };
}
