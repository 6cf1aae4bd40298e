/** Turns jobs into events, directly or in a transaction. */
import { must } from "../base/assert.ts";
import { invalidArgumentError } from "../base/invalid-argument.ts";
import { withoutUndefined } from "../base/without-undefined.ts";
import { checkShape, listOf } from "../engine/common/shape.ts";
import { checkBatchEventCount } from "../engine/events/batch-splitting.ts";
import { checkIdFormat } from "../engine/events/batch-queries.ts";
import type { AnyEventInput, PublishOptions } from "../engine/events/publish-api.ts";
import { hasReplaceOption } from "../engine/events/publish-options.ts";
import type { Handle, JobCall, JobsScope } from "../engine/library/jobs-api.ts";
import { PAYLOAD_BYTES_MAX } from "../models/events/messages/event-error.ts";
import { RETRY_TAG } from "../models/events/messages/retry-policy.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../models/events/messages/waiting-join.ts";
import { addJobOptionsShape, batchOptionsShape, jobCallShape, jobShape } from "./job-arguments.ts";
import { JobHandle } from "./job-handle.ts";
import type { Awaitable, JobStore, JobTransaction } from "./job-store.ts";
import { chainAwaitable, resolveAwaitables, sendInOrder } from "./job-store.ts";
import { checkJsonAgainstSchema, toSizeLimitedJson } from "./json-values.ts";
import { newId } from "./new-id.ts";
import type { BatchInput } from "../engine/events/results-api.ts";

const JOBS_PER_SLICE = 1024;

interface Publisher extends Pick<JobTransaction, "isSync" | "order"> {
  readonly events: { publish(event: AnyEventInput, options: PublishOptions): unknown };
}

export function addJob(
  store: JobStore,
  tx: Publisher,
  ...[job, data, options = {}]: Parameters<JobsScope["add"]>
): Awaitable<Handle<unknown>> {
  checkShape(jobShape, job, "jobs.add() job");
  checkShape(addJobOptionsShape, options, "jobs.add() options");
  const { replace, maxWaitMs, keepTime } = options;
  if (hasReplaceOption(replace) && options.id === undefined) {
    throw invalidArgumentError("jobs.add() options.id", undefined, "the id of the job to replace");
  }
  const how = { replace, maxWaitMs, keepTime } as PublishOptions;
  return sendInOrder(tx, eventOfJob({ job, data, options }, tx.isSync), (event) => {
    return chainAwaitable(
      tx.events.publish(event, how),
      () => new JobHandle(store, job.topic, event.id),
    );
  });
}

export function addJobBatch(
  store: JobStore,
  tx: JobTransaction,
  ...args: Parameters<JobsScope["batch"]>
): Awaitable<Handle<unknown>> {
  return sendInOrder(tx, batchOfJobs(store, args, tx.isSync), (batch) =>
    startJobBatch(store, tx, batch),
  );
}

export function startJobBatch(
  store: JobStore,
  { events }: JobTransaction,
  batch: BatchInput,
): Awaitable<Handle<unknown>> {
  const started: unknown = events.startBatch(batch);
  return chainAwaitable(started, () => new JobHandle(store, batch.join.topic, batch.join.id));
}

export function batchOfJobs(
  store: JobStore,
  [id, calls, options]: Parameters<JobsScope["batch"]>,
  isSync: boolean,
): Awaitable<BatchInput> {
  checkIdFormat("jobs.batch() id", id);
  checkShape(listOf(jobCallShape), calls, "jobs.batch() children");
  checkShape(batchOptionsShape, options, "jobs.batch() options");
  checkBatchEventCount(calls.length);
  const { then: last, onFailure } = options;
  const meta = { ...last.options.meta, [JOIN_JOB_BATCH_ID_TAG]: id };
  const joinCall = { ...last, options: { ...last.options, id: last.options.id ?? id, meta } };
  const jobs = [joinCall, ...calls];
  const isShort = isSync || jobs.length <= JOBS_PER_SLICE;
  return chainAwaitable(
    isShort ? eventsOfJobs(jobs, isSync) : eventsInSlices(store, jobs),
    (all) => {
      return { id, join: must(all[0]), children: all.slice(1), onFailure };
    },
  );
}

function eventsOfJobs(calls: readonly JobCall[], isSync: boolean) {
  return resolveAwaitables(calls.map((call) => eventOfJob(call, isSync)));
}

async function eventsInSlices(store: JobStore, calls: readonly JobCall[]) {
  const events: AnyEventInput[] = [];
  while (events.length < calls.length) {
    await store.nextSlice?.();
    events.push(
      ...(await eventsOfJobs(calls.slice(events.length, events.length + JOBS_PER_SLICE), false)),
    );
  }
  return events;
}

export function eventOfJob(
  { job, data, options }: JobCall,
  isSync: boolean,
): Awaitable<AnyEventInput> {
  const { topic, schema } = job;
  const { id = newId(), at, priority, retry } = options;
  const field = `Data of job ${topic}`;
  const payload = toSizeLimitedJson(field, data, PAYLOAD_BYTES_MAX) ?? "null";
  const policy = retry === undefined ? job.retry : { ...job.retry, ...withoutUndefined(retry) };
  const meta = policy ? { ...options.meta, [RETRY_TAG]: JSON.stringify(policy) } : options.meta;
  const time = typeof at === "object" ? at.getTime() : at;
  // publish() treats undefined fields as absent, and rejects `at` together with `in`.
  const event = { topic, id, payload, at: time, in: options.in, priority, meta } as AnyEventInput;
  return chainAwaitable(checkJsonAgainstSchema(payload, { field, schema }, isSync), () => event);
}
