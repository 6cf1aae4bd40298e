/**
 * Implements `cronosdb export bullmq`, which exports unfinished events as jobs and schedules as job
 * schedulers.
 */
import { CronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import {
  RUN_EVENT_TAG,
  WORKFLOW_TOPIC_PREFIX,
} from "../../models/events/messages/run-event-tag.ts";
import { INDEFINITE_DUE_TIME } from "../../models/events/messages/schedule-time.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../../models/events/messages/waiting-join.ts";
import { WAITING_REPLACEMENT_DUE_TIME } from "../../models/events/topics/successors.ts";
import { BullmqQueue } from "./bullmq-queue.ts";
import type { AddJobResult, BullJob, RepeatOptions } from "./bullmq-queue.ts";
import { RedisClusterRouter } from "./redis-cluster-router.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { ServerConnectionOptions } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const PAGE = 500;
const unitSeconds: Readonly<Record<string, number>> = { d: 86_400, h: 3_600, m: 60, s: 1 };

/**
 * The names that cannot be job ids, because the job's key would collide with one of the queue's
 * keys.
 */
const queueKeys = new Set(
  (
    "active completed de delayed events failed id limiter marker meta metrics paused pc " +
    "prioritized repeat stalled stalled-check wait waiting-children"
  ).split(" "),
);

export interface BullmqExportFlags extends ServerConnectionOptions {
  readonly topic?: string;
  readonly group?: string;
  readonly prefix?: string;
}

interface Content {
  readonly topic: string;
  /** The payload. It is absent if the payload is binary. */
  readonly payload?: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly priority?: number;
}

interface FoundEvent extends Content {
  readonly id: string;
  readonly at: number;
  readonly state: string;
}

interface Page {
  readonly items: readonly FoundEvent[];
  readonly next?: string;
}

interface StoredSchedule extends Content {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly endAt?: number;
  readonly nextAt?: number;
  readonly jitterMs: number;
  readonly overlap?: string;
  readonly paused: boolean;
}

interface StoredTopic {
  readonly topic: string;
  readonly maxAttempts: number;
  readonly retryBackoffMs: number;
  readonly paused: boolean;
}

interface Dependencies {
  readonly from: TransferHttpClient;
  readonly to: BullmqQueue;
  readonly tally: TransferProgressTracker;
}

export async function exportBullmq(
  url: string,
  given: BullmqExportFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const { group, prefix = "bull" } = given;
  const from = new TransferHttpClient(given);
  const nodes = await RedisClusterRouter.open(url);
  try {
    const { schedules } = await fetchJson<{ schedules: StoredSchedule[] }>(from, "schedules");
    const { topics } = await fetchJson<{ topics: StoredTopic[] }>(from, "topics");
    const settings = new Map(topics.map((each) => [each.topic, each]));
    for (const topic of topicsOf([...topics, ...schedules], given.topic)) {
      if (topic.includes(":")) {
        tally.refuse(`Topic ${topic}`, "the name of a queue cannot have a colon");
        continue;
      }
      if (nodes.layout !== "" && !/\{[^}]+\}/.test(`${prefix}:${topic}`)) {
        const text = `Invalid --prefix ${prefix} for a Redis Cluster: expected {${prefix}}`;
        throw new CronosError("INVALID_ARGUMENT", text);
      }
      const queue = await BullmqQueue.open(nodes.linkOf(`${prefix}:${topic}:meta`), prefix, topic);
      const { maxAttempts = 1, retryBackoffMs: delay = 0, paused } = settings.get(topic) ?? {};
      queue.retries = { attempts: maxAttempts, backoff: { type: "exponential", delay } };
      if (paused === true) {
        // Pause before adding jobs, so that no worker receives one.
        await queue.pause();
        tally.note(`Queue ${topic} is paused, as its topic is`);
      }
      const parts = { from, to: queue, tally };
      await copyEvents({ topic, group }, parts);
      for (const each of schedules) if (each.topic === topic) await copySchedule(each, parts);
    }
  } finally {
    nodes.close();
  }
}

async function fetchJson<Answer>(
  from: TransferHttpClient,
  path: string,
  query: Readonly<Record<string, string | undefined>> = {},
): Promise<Answer> {
  return JSON.parse(await from.text(`/api/v1/${path}`, { query })) as Answer;
}

function topicsOf(found: readonly { topic: string }[], wanted: string | undefined): string[] {
  const all = [...new Set(found.map(({ topic }) => topic))];
  if (wanted === undefined) return all;
  if (all.includes(wanted)) return [wanted];
  throw new CronosError("NOT_FOUND", `No topic ${wanted}: found ${all.join(", ") || "none"}`);
}

async function copyEvents(
  { topic, group }: { readonly topic: string; readonly group: string | undefined },
  { from, to, tally }: Dependencies,
): Promise<void> {
  const query = { topic, group, state: "unfinished", limit: String(PAGE) };
  let after: string | undefined;
  do {
    const { items, next }: Page = await fetchJson<Page>(from, "events", { ...query, after });
    // Look up the unconverted event ids in the queue, to skip events that were imported from it.
    // jobId() would give them new ids and so duplicate them.
    const there = await to.dataOf(items.map(({ id }) => id));
    const jobs = items.flatMap((event, at) => {
      if (event.payload !== undefined && there[at] === event.payload) {
        tally.skipped++;
        return [];
      }
      const obstacle = obstacleOf(event);
      if (obstacle !== undefined) {
        tally.refuse(`Event ${event.id} of ${topic}`, obstacle);
        return [];
      }
      // A join from events.startBatch() looks like an event that its program releases itself.
      if (event.at === INDEFINITE_DUE_TIME)
        tally.note(`Jobs of ${topic} that are due in 9999 wait until you promote them`);
      const job = jobOf(event, event.id, tally);
      return job === undefined ? [] : [{ ...job, id: jobId(event.id), at: event.at }];
    });
    const results = await to.addJobs(jobs);
    const stored = results.includes(false) ? await to.dataOf(jobs.map(({ id }) => id)) : [];
    for (const [at, added] of results.entries()) {
      const isOther = added === false && stored[at] !== jobs[at]?.data;
      count(isOther ? "another job has its id" : added, `Event ${jobs[at]?.id} of ${topic}`, tally);
    }
    after = next;
  } while (after !== undefined);
}

/** Returns why a job cannot take the event's place, if it depends on state that is not copied. */
function obstacleOf({ topic, state, meta, at }: FoundEvent): string | undefined {
  if (state === "running") return "a worker is processing it";
  if (topic.startsWith(WORKFLOW_TOPIC_PREFIX) && RUN_EVENT_TAG in meta)
    return "it is a workflow run, whose input and steps a job cannot have";
  if (at === INDEFINITE_DUE_TIME && JOIN_JOB_BATCH_ID_TAG in meta)
    return "it is a join that waits for the children of its batch";
  return at === WAITING_REPLACEMENT_DUE_TIME ? "it waits for the job that it replaces" : undefined;
}

function count(added: AddJobResult, itemLabel: string, tally: TransferProgressTracker): void {
  if (typeof added === "string") return tally.refuse(itemLabel, added);
  if (!added) tally.skipped++;
  tally.wrote(added ? 1 : 0);
}

/**
 * Converts an event id to a valid job id. BullMQ reserves numeric ids and uses colons as key
 * separators.
 */
function jobId(id: string): string {
  const isTaken = /^\d+$|:/.test(id) || queueKeys.has(id);
  return isTaken ? `event-${encodeURIComponent(id)}` : id;
}

/**
 * Converts an event's content to a job. Returns undefined and counts a rejection if the payload is
 * binary.
 */
function jobOf(
  { topic, payload, meta, priority = 0 }: Content,
  id: string,
  tally: TransferProgressTracker,
): Omit<BullJob, "id" | "at"> | undefined {
  if (payload === undefined) {
    tally.refuse(`${id} of ${topic}`, "its payload is no text, and the data of a job is JSON");
    return undefined;
  }
  const { name = topic, ...others } = meta;
  if (Object.keys(others).length > 0) tally.note(`Jobs of ${topic} have no meta, except name`);
  const data = asJson(payload);
  if (data !== payload) tally.note(`Payloads of ${topic} that are not JSON become JSON strings`);
  if (priority > 0) tally.note(`Events of ${topic} with a priority above 0 get no priority`);
  return { name, data, priority: Math.max(0, -priority) };
}

function asJson(text: string): string {
  const isJson = tryOrUndefined((): unknown => JSON.parse(text)) !== undefined;
  return isJson ? text : JSON.stringify(text);
}

async function copySchedule(schedule: StoredSchedule, { to, tally }: Dependencies): Promise<void> {
  const { topic, name, nextAt, paused, jitterMs, overlap } = schedule;
  const itemLabel = `Schedule ${name} of ${topic}`;
  if (paused) return tally.refuse(itemLabel, "it is paused, and a job scheduler cannot be");
  if (nextAt === undefined) return tally.note(`${itemLabel} has ended, and is not copied`);
  const repeat = repeatOf(schedule, nextAt);
  if (typeof repeat === "string") return tally.refuse(itemLabel, repeat);
  const job = jobOf(schedule, `Schedule ${name}`, tally);
  if (job === undefined) return;
  const added = await to.addScheduler({ ...job, id: name, at: nextAt }, repeat);
  if (typeof added === "string") return tally.refuse(itemLabel, added);
  const isPlain = jitterMs === 0 && overlap !== "skip";
  tally.note(
    added ? itemLabel + (isPlain ? "" : ", without jitter or overlap") : `${itemLabel} is there`,
  );
}

/** Converts a schedule to repeat options, or returns the reason why BullMQ cannot represent it. */
function repeatOf({ cron, timeZone, endAt }: StoredSchedule, next: number): RepeatOptions | string {
  // Subtract 1, because BullMQ's end date is inclusive, while a schedule's endAt is exclusive.
  const end = endAt === undefined ? {} : { endDate: endAt - 1 };
  if (/^\s*@every/i.test(cron)) {
    let every = 0;
    for (const [, digits, unit = ""] of cron.toLowerCase().matchAll(/(\d+)([dhms])/g)) {
      every += Number(digits) * (unitSeconds[unit] ?? 0) * 1000;
    }
    return { every, offset: next % every, ...end };
  }
  if (/\+|[\dL]W|#L|L-/i.test(cron)) return `BullMQ does not know the expression ${cron}`;
  const pattern = cron.includes("@") ? cron.toLowerCase().replace("midnight", "daily") : cron;
  return { pattern: pattern.trim(), tz: timeZone, ...end };
}
