/** Implements `db.jobs`. A job is an event with a JSON payload, and its topic is its type. */
import { inOwnSequence } from "../engine/common/call-sequence.ts";
import { checkShape, functionShape, objectShape } from "../engine/common/shape.ts";
import { checkIdFormat, unknownBatchError } from "../engine/events/batch-queries.ts";
import { checkDelay } from "../engine/events/check-delay.ts";
import { checkPositiveIntegerUpTo } from "../engine/events/subscribe-request.ts";
import type { Handle, Job, JobsApi, JobWorkOptions, Run } from "../engine/library/jobs-api.ts";
import { isThenable } from "../engine/library/transact.ts";
import { addJob, batchOfJobs, startJobBatch } from "./add-job.ts";
import { jobShape } from "./job-arguments.ts";
import { JobBatcher } from "./job-batcher.ts";
import { JobHandle } from "./job-handle.ts";
import { JobRunContext } from "./job-run-context.ts";
import type { JobStore } from "./job-store.ts";
import { chainAwaitable } from "./job-store.ts";
import { parseHandlerInput, payloadText, resultToJson } from "./json-values.ts";
import type { WorkerWithSetupOptions } from "./worker-with-setup.ts";
import { startWorkerWithSetup } from "./worker-with-setup.ts";

/** The maximum concurrency that events.work() allows. */
const JOBS_IN_PROGRESS_MAX = 10_000;

export function createJobsApi(store: JobStore): JobsApi {
  return {
    add: async (...args) => {
      const publisher = { events: store.data().events, isSync: false };
      return addJob(store, publisher, ...args) as Promise<Handle<never>>;
    },
    batch: async (...args) => {
      // Build the events first: many take long, and a repeated transaction can use them again.
      const batch = await batchOfJobs(store, args, false);
      return store.transact(
        async (tx) => startJobBatch(store, tx, batch) as Promise<Handle<never>>,
      );
    },
    batchState: async (id) => {
      const batch = await store.data().events.getBatch(id);
      if (batch === undefined) throw unknownBatchError(id);
      const { total, done, dead, cancelled } = batch;
      return { total, done, dead, cancelled };
    },
    handle: (job, id) => {
      checkShape(jobShape, job, "jobs.handle() job");
      checkIdFormat("jobs.handle() id", id);
      return new JobHandle(store, job.topic, id);
    },
    work: (job, options, handler) => {
      checkWork("jobs.work()", [job, options, handler]);
      return startWorkerWithSetup(store, planOf(store, job, { options, handler }));
    },
    workMany: (job, given, handler) => {
      checkWork("jobs.workMany()", [job, given, handler]);
      const { size, waitMs = 0, concurrency = 1, ...rest } = given;
      checkPositiveIntegerUpTo("jobs.workMany() concurrency", concurrency, JOBS_IN_PROGRESS_MAX);
      checkPositiveIntegerUpTo(
        "jobs.workMany() size",
        size,
        Math.floor(JOBS_IN_PROGRESS_MAX / concurrency),
      );
      checkDelay("jobs.workMany() waitMs", waitMs);
      const { clock } = store;
      const collector = new JobBatcher({ clock, size, waitMs, concurrency, handler });
      const plan = planOf(store, job, {
        options: { ...rest, concurrency: size * concurrency },
        handler: (data, run) => collector.add({ data, run }),
      });
      return startWorkerWithSetup(store, { ...plan, onClosing: () => collector.close() });
    },
  };
}

function checkWork(name: string, [job, options, handler]: readonly unknown[]): void {
  checkShape(jobShape, job, `${name} job`);
  checkShape(objectShape, options, `${name} options`);
  checkShape(functionShape, handler, `${name} handler`);
}

function planOf<In>(
  store: JobStore,
  job: Job<In, unknown>,
  work: { readonly options: JobWorkOptions; readonly handler: (data: In, run: Run) => unknown },
): WorkerWithSetupOptions {
  const { topic, schema, retry, deadLetterTopic } = job;
  const check = { field: `Data of job ${topic}`, schema };
  const resultField = `Result of job ${topic}`;
  const encode = (result: unknown) => resultToJson(resultField, result);
  return {
    options: { ...work.options, topic, storeResults: true },
    // Store the failure policy with the topic, so that it also covers schedules and producers in
    // other languages.
    prepare: async () => {
      if (retry === undefined && deadLetterTopic === undefined) return;
      await store.data().events.setFailurePolicy(topic, { retry, deadLetterTopic });
    },
    handle: (event) => {
      return chainAwaitable(parseHandlerInput(payloadText(event), check), (data) => {
        const run = new JobRunContext(store, event, job);
        const finish = (value: unknown) =>
          chainAwaitable(JobRunContext.flush(run), () => encode(value));
        const fail = async (error: unknown): Promise<never> => {
          await JobRunContext.flush(run)?.catch(() => {});
          throw error;
        };
        const result = inOwnSequence(() => work.handler(data, run));
        return isThenable(result) ? Promise.resolve(result).then(finish, fail) : finish(result);
      });
    },
  };
}
