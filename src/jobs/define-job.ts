/** Implements defineJob(), which declares a job type that producers and workers share. */
import { invalidArgumentError } from "../base/invalid-argument.ts";
import {
  checkShape,
  objectWithFields,
  optional,
  nonEmptyTextShape,
} from "../engine/common/shape.ts";
import type { Job, JobOptions } from "../engine/library/jobs-api.ts";
import { retryPolicyShape } from "../engine/operations/event-argument-shapes.ts";
import { checkTopicName } from "../models/events/topics/catalog.ts";
import { jobCallOptionsShape, standardSchemaShape } from "./job-arguments.ts";

const jobOptions = objectWithFields<JobOptions<unknown>>({
  schema: standardSchemaShape,
  retry: optional(retryPolicyShape),
  deadLetterTopic: optional(nonEmptyTextShape),
});

/** Defines a type of job, whose events are in `topic`. A definition belongs to no database. */
export function defineJob<In = unknown, Out = void, Given = never>(
  topic: string,
  options: JobOptions<In, Given> = {},
): Job<In, Out, Given> {
  checkTopicName(topic);
  checkShape(jobOptions, options, "defineJob() options");
  if (options.deadLetterTopic === topic) {
    throw invalidArgumentError("defineJob() options.deadLetterTopic", topic, "another topic");
  }
  const job: Job<In, Out, Given> = {
    ...options,
    topic,
    call: (data, callOptions = {}) => {
      checkShape(jobCallOptionsShape, callOptions, "job.call() options");
      return { job, data, options: callOptions };
    },
  };
  return Object.freeze(job);
}
