/**
 * The routes for bulk jobs, which cancel, reschedule, retry or purge many events, or delete many
 * keys, optionally at a limited rate.
 */
import { jobActions, jobStates } from "../../../engine/monitor/job.ts";
import type { Job } from "../../../engine/monitor/job.ts";
import { dueFields, dueTime, topicName } from "../event-json.ts";
import {
  contentFields,
  errorFields,
  filterOf,
  stateField,
  timeFields,
} from "../monitor/filter-fields.ts";
import { monitorOf } from "../monitor/monitor-of.ts";
import { json, ok, route, routeGroup } from "../route.ts";
import { array, boolean, integer, number, object, oneOf, optional, string } from "../schema.ts";
import { groupName } from "./group-routes.ts";
import { invalid } from "../../../base/invalid-argument.ts";

const params = object({ id: string({ description: "Number of the job", maxLength: 10 }) });

const Filter = object(
  {
    topic: optional(topicName),
    group: optional(groupName),
    state: stateField,
    ...timeFields("due, or for dead letters failed,"),
    ...contentFields,
    ...errorFields,
  },
  { title: "JobFilter", description: "As in the searches, with a topic; for keys only a prefix" },
);

const requestFields = {
  action: oneOf(jobActions, {
    description:
      "cancel and move apply to unfinished events, retry and purge to dead letters, delete-keys " +
      "to the keys with a prefix",
  }),
  filter: Filter,
  dryRun: optional(boolean({ description: "Only counts them" })),
  perSecond: optional(number({ description: "Default: as fast as possible", minimum: 0.001 })),
  limit: optional(integer({ description: "Maximum number of events to change", minimum: 1 })),
  asOf: optional(
    integer({ description: "The createdAt of a dry run: later events are skipped", minimum: 0 }),
  ),
};

export const JobBody = object(
  {
    id: integer(),
    ...requestFields,
    at: optional(integer()),
    state: oneOf(jobStates),
    user: string({ description: "Who started it" }),
    createdAt: integer({ description: "Events published or dead-lettered later are not changed" }),
    endedAt: optional(integer()),
    scanned: integer({ description: "Events examined" }),
    matched: integer({ description: "Events changed, or that a dry run would change" }),
    sample: array(string(), { description: "Ids or keys of the first ten" }),
    error: optional(string({ description: "Why it has failed" })),
  },
  { title: "Job" },
);

const startJob = route({
  method: "POST",
  path: "/api/v1/jobs",
  summary: "Start a job; the response comes when it is done, or after 200 ms",
  body: object({
    ...requestFields,
    ...dueFields("for move the new time, otherwise when the job starts"),
  }),
  responses: { 201: json("The job", JobBody) },
  async handle({ body: { at, delayMs, filter, ...rest } }, backend) {
    const time = dueTime({ at, delayMs }, { now: backend.clock.now(), field: "body" });
    const request = { ...rest, filter: filterOf(filter, "body.filter"), at: time };
    return { status: 201, body: jobJson(await monitorOf(backend).startJob(request)) };
  },
});

const listJobs = route({
  method: "GET",
  path: "/api/v1/jobs",
  summary: "Unfinished jobs and the last 100 finished ones, newest first",
  responses: { 200: json("The jobs, without dry runs", object({ jobs: array(JobBody) })) },
  async handle(_request, backend) {
    return ok({ jobs: (await monitorOf(backend).jobs()).map(jobJson) });
  },
});

const getJob = route({
  method: "GET",
  path: "/api/v1/jobs/{id}",
  summary: "The progress of a job",
  params,
  responses: { 200: json("The job", JobBody) },
  async handle({ params: { id } }, backend) {
    return ok(jobJson(await monitorOf(backend).job(numberOf(id))));
  },
});

function changing(verb: string, state: "running" | "paused" | "stopped", summary: string) {
  return route({
    method: "POST",
    path: `/api/v1/jobs/{id}/${verb}`,
    summary,
    params,
    responses: { 200: json("The job; a finished job is unchanged", JobBody) },
    async handle({ params: { id } }, backend) {
      return ok(jobJson(await monitorOf(backend).setJobState(numberOf(id), state)));
    },
  });
}

export const jobRoutes = routeGroup("Jobs", {
  startJob,
  listJobs,
  getJob,
  pauseJob: changing("pause", "paused", "Pause a job"),
  resumeJob: changing("resume", "running", "Resume a paused job"),
  stopJob: changing("stop", "stopped", "Stop a job; its changes so far remain"),
});

function numberOf(id: string): number {
  if (/^\d+$/.test(id)) return Number(id);
  throw invalid("path.id", id, "the number of a job");
}

function jobJson(job: Job): object {
  const { id, action, dryRun, at, perSecond, limit, state, user, createdAt, endedAt } = job;
  const { states, skipsPayloads: _, ...rest } = job.filter;
  const filter = { ...rest, state: states?.join(",") };
  const { scanned, matched, sample, error } = job;
  const asked = { action, filter, dryRun, at, perSecond, limit, asOf: job.asOf };
  return { id, ...asked, state, user, createdAt, endedAt, scanned, matched, sample, error };
}
