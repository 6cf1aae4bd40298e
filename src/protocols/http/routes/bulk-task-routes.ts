/**
 * The routes for bulk tasks, which cancel, reschedule, retry or purge many events, or delete many
 * keys, optionally at a limited rate.
 *
 * Releases up to 0.2.0 called tasks "jobs", so every route is also served under that name.
 */
import { bulkTaskActions, bulkTaskStates } from "../../../engine/monitor/bulk-task.ts";
import type { BulkTask } from "../../../engine/monitor/bulk-task.ts";
import { dueTimeFieldSchemas, parseDueTime, topicNameSchema } from "../event-json.ts";
import {
  contentFilterFieldSchemas,
  errorFilterFieldSchemas,
  parseEventFilter,
  stateFilterSchema,
  timeRangeFieldSchemas,
} from "../monitor/filter-fields.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import type { Route } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { groupNameSchema } from "./group-routes.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";

const params = objectSchema({
  id: stringSchema({ description: "Number of the task", maxLength: 10 }),
});

/** The word for a task in paths, operation ids and schema titles. */
type Noun = "Task" | "Job";

function requestFields(noun: Noun) {
  const filter = objectSchema(
    {
      topic: optionalSchema(topicNameSchema),
      group: optionalSchema(groupNameSchema),
      state: stateFilterSchema,
      ...timeRangeFieldSchemas("due, or for dead letters failed,"),
      ...contentFilterFieldSchemas,
      ...errorFilterFieldSchemas,
    },
    {
      title: `${noun}Filter`,
      description: "As in the searches, with a topic; for keys only a prefix",
    },
  );
  return {
    action: enumSchema(bulkTaskActions, {
      description:
        "cancel and move apply to unfinished events, retry and purge to dead letters, " +
        "delete-keys to the keys with a prefix",
    }),
    filter,
    dryRun: optionalSchema(booleanSchema({ description: "Only counts them" })),
    perSecond: optionalSchema(
      numberSchema({ description: "Default: as fast as possible", minimum: 0.001 }),
    ),
    limit: optionalSchema(
      integerSchema({ description: "Maximum number of events to change", minimum: 1 }),
    ),
    asOf: optionalSchema(
      integerSchema({
        description: "The createdAt of a dry run: later events are skipped",
        minimum: 0,
      }),
    ),
  };
}

function taskSchema(noun: Noun) {
  return objectSchema(
    {
      id: integerSchema(),
      ...requestFields(noun),
      at: optionalSchema(integerSchema()),
      state: enumSchema(bulkTaskStates),
      user: stringSchema({ description: "Who started it" }),
      createdAt: integerSchema({
        description: "Events published or dead-lettered later are not changed",
      }),
      endedAt: optionalSchema(integerSchema()),
      scanned: integerSchema({ description: "Events examined" }),
      matched: integerSchema({ description: "Events changed, or that a dry run would change" }),
      sample: arraySchema(stringSchema(), { description: "Ids or keys of the first ten" }),
      error: optionalSchema(stringSchema({ description: "Why it has failed" })),
    },
    { title: noun },
  );
}

export const BulkTaskSchema = taskSchema("Task");

function routesNamed(noun: Noun): readonly Route[] {
  const plural = `${noun.toLowerCase()}s`;
  const path = `/api/v1/${plural}`;
  const Task = taskSchema(noun);
  const stateRoute = (verb: string, state: "running" | "paused" | "stopped", summary: string) =>
    defineRoute({
      method: "POST",
      path: `${path}/{id}/${verb}`,
      summary,
      params,
      responses: { 200: jsonResponseSpec("The task; a finished task is unchanged", Task) },
      async handle({ params: { id } }, backend) {
        return okResponse(
          taskJson(await requireMonitor(backend).setTaskState(numberOf(id), state)),
        );
      },
    });
  return defineRouteGroup(`${noun}s`, {
    [`start${noun}`]: defineRoute({
      method: "POST",
      path,
      summary: "Start a task; the response comes when it is done, or after 200 ms",
      body: objectSchema({
        ...requestFields(noun),
        ...dueTimeFieldSchemas("for move the new time, otherwise when the task starts"),
      }),
      responses: { 201: jsonResponseSpec("The task", Task) },
      async handle({ body: { at, delayMs, filter, ...rest } }, backend) {
        const time = parseDueTime({ at, delayMs }, { now: backend.clock.now(), field: "body" });
        const request = { ...rest, filter: parseEventFilter(filter, "body.filter"), at: time };
        return { status: 201, body: taskJson(await requireMonitor(backend).startTask(request)) };
      },
    }),
    [`list${noun}s`]: defineRoute({
      method: "GET",
      path,
      summary: "Unfinished tasks and the last 100 finished ones, newest first",
      responses: {
        200: jsonResponseSpec(
          "The tasks, without dry runs",
          objectSchema({ [plural]: arraySchema(Task) }),
        ),
      },
      async handle(_request, backend) {
        return okResponse({ [plural]: (await requireMonitor(backend).tasks()).map(taskJson) });
      },
    }),
    [`get${noun}`]: defineRoute({
      method: "GET",
      path: `${path}/{id}`,
      summary: "The progress of a task",
      params,
      responses: { 200: jsonResponseSpec("The task", Task) },
      async handle({ params: { id } }, backend) {
        return okResponse(taskJson(await requireMonitor(backend).task(numberOf(id))));
      },
    }),
    [`pause${noun}`]: stateRoute("pause", "paused", "Pause a task"),
    [`resume${noun}`]: stateRoute("resume", "running", "Resume a paused task"),
    [`stop${noun}`]: stateRoute("stop", "stopped", "Stop a task; its changes so far remain"),
  });
}

function asFormerName(former: Route): Route {
  const summary = `Former name of ${former.path.replace("jobs", "tasks")}`;
  return { ...former, summary, aliasOf: former.name.replace("Job", "Task") };
}

export const bulkTaskRoutes = [...routesNamed("Task"), ...routesNamed("Job").map(asFormerName)];

function numberOf(id: string): number {
  if (/^\d+$/.test(id)) return Number(id);
  throw invalidFieldError("path.id", id, "the number of a task");
}

function taskJson(task: BulkTask): object {
  const { id, action, dryRun, at, perSecond, limit, state, user, createdAt, endedAt } = task;
  const { states, skipsPayloads: _, ...rest } = task.filter;
  const filter = { ...rest, state: states?.join(",") };
  const { scanned, matched, sample, error } = task;
  const requested = { action, filter, dryRun, at, perSecond, limit, asOf: task.asOf };
  return { id, ...requested, state, user, createdAt, endedAt, scanned, matched, sample, error };
}
