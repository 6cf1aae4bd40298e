/**
 * Implements `cronosdb import bullmq`, which imports unfinished jobs and job schedulers. BullMQ
 * stores each queue in these Redis keys under `prefix:queue:`
 *
 *   delayed          sorted set of job ids; the score is the due time, Unix ms, times 4096
 *   wait, paused     lists of job ids; prioritized: a sorted set
 *   waiting-children sorted set of the parents of flows
 *   meta             hash; has the field `paused` while the queue is paused
 *   repeat           sorted set of schedulers by their next run, Unix ms; repeat:ID is a hash
 *   ID               hash of a job: name, data, priority, …
 *   ID:processed     hash with the results of the children of a flow; ID:failed has their errors
 */
import { isDeepStrictEqual } from "node:util";
import { CronosError } from "../../base/errors.ts";
import {
  EVENT_ID_CHARACTERS_MAX,
  META_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  PRIORITY_MAX,
} from "../../models/events/messages/event-error.ts";
import { checkTimeZone } from "../../models/events/timing/time-zone.ts";
import { UncopiedJobFeatureCounter, readBullmqJobRelatedData } from "./bullmq-job-state.ts";
import { JobRetryOptionsCounter } from "./bullmq-retries.ts";
import {
  repeatOffsetMs,
  parseJobOptions,
  repeatableToCronRule,
  scheduleNameFromRepeatKey,
} from "./bullmq-schedule.ts";
import type { RedisHashFields } from "./bullmq-schedule.ts";
import { BullmqImportWriter } from "./bullmq-import-writer.ts";
import type { ImportedJobEvent } from "./bullmq-import-writer.ts";
import { pluralize } from "./pluralize.ts";
import { RedisClusterRouter } from "./redis-cluster-router.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";
import type { TransferFlags } from "./transfer-options.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const PAGE = 500;
export const BULLMQ_DELAY_SCORE_MULTIPLIER = 4096;
const BATCH_BYTES = 4 * 1024 * 1024;
/**
 * A run that is due within this time is imported as an event, because its schedule might be created
 * too late.
 */
const SOON_MS = 5_000;
/**
 * A job within this time of its planned run does not count as rescheduled. BullMQ computes due
 * times from delays, so they can be slightly off.
 */
const DUE_ERROR_MS_MAX = 100;

export interface BullmqImportFlags extends TransferFlags {
  readonly queue?: string;
  readonly prefix?: string;
  readonly timeZone?: string;
}

interface Dependencies {
  readonly from: PipelinedRespClient;
  readonly to: BullmqImportWriter;
  readonly tally: TransferProgressTracker;
}

export async function importBullmq(
  url: string,
  given: BullmqImportFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const { queue, prefix = "bull", timeZone } = given;
  if (timeZone !== undefined) checkTimeZone(timeZone);
  const nodes = await RedisClusterRouter.open(url);
  try {
    const all: string[] = [];
    for (const link of nodes.primaries) all.push(...(await queuesOf(link, prefix)));
    const queues = queue === undefined ? all : all.filter((name) => name === queue);
    if (queues.length === 0) {
      const found = all.length === 0 ? "none" : all.join(", ");
      const hint = nodes.layout === "" ? "" : ". In a cluster, --prefix is often {bull}";
      const text = `No queue ${queue ?? ""} at ${prefix}: found ${found}${hint}`;
      throw new CronosError("NOT_FOUND", text);
    }
    const to = new BullmqImportWriter(given, tally);
    for (const name of queues) {
      const source = { topic: name, keys: `${prefix}:${name}:` };
      const parts = { from: nodes.linkOf(`${source.keys}meta`), to, tally };
      await reportUncopiedQueueLimits(source, parts);
      await copyRetries(source, parts);
      await copyPause(source, parts);
      const nextRuns = await copyJobs(source, parts);
      await refuseParents(source, parts);
      await copySchedulers({ ...source, nextRuns, timeZone }, parts);
    }
    await nodes.checkStable();
  } finally {
    nodes.close();
  }
}

async function queuesOf(from: PipelinedRespClient, prefix: string): Promise<string[]> {
  const names = new Set<string>();
  const pattern = `${prefix.replaceAll(/[*?[\]\\]/g, "\\$&")}:*:meta`;
  let cursor = "0";
  do {
    const scan = ["SCAN", cursor, "MATCH", pattern, "COUNT", 1000];
    const [next, keys] = (await from.request(scan)) as readonly [Buffer, readonly Buffer[]];
    cursor = String(next);
    for (const key of keys) names.add(String(key).slice(prefix.length + 1, -":meta".length));
  } while (cursor !== "0");
  return [...names].sort();
}

interface Source {
  readonly topic: string;
  readonly keys: string;
}

/**
 * Pauses the topic if the queue is paused. It runs before jobs are copied, so that no consumer
 * receives one.
 */
async function copyPause(
  { topic, keys }: Source,
  { from, to, tally }: Dependencies,
): Promise<void> {
  if ((await from.request(["HEXISTS", `${keys}meta`, "paused"])) !== 1) return;
  await to.pause(topic);
  tally.note(`Topic ${topic} is paused, as its queue is`);
}

/** Rejects the parent jobs of flows, which as events would run before their children. */
async function refuseParents(
  { topic, keys }: Source,
  { from, tally }: Dependencies,
): Promise<void> {
  const key = `${keys}waiting-children`;
  const ids = (await from.request(["ZRANGE", key, 0, PAGE - 1])) as readonly Buffer[];
  const reason = "it waits for the children of its flow, and an event cannot";
  for (const id of ids) tally.refuse(`Job ${String(id)} of ${topic}`, reason);
  if (ids.length === PAGE) tally.refuseMany(Number(await from.request(["ZCARD", key])) - PAGE);
}

interface Job {
  readonly id: string;
  /** The due time, or undefined if the job is already due. */
  readonly at: number | undefined;
  readonly fields: RedisHashFields;
}

/** Yields the delayed and waiting jobs in batches of limited size. */
async function* jobsOf({ keys }: Source, from: PipelinedRespClient): AsyncGenerator<Job[], void> {
  for (const state of ["delayed", "prioritized", "wait", "paused"]) {
    const isSorted = state === "delayed" || state === "prioritized";
    for (let start = 0; ; start += PAGE) {
      const command = isSorted
        ? ["ZRANGE", `${keys}${state}`, start, start + PAGE - 1, "WITHSCORES"]
        : ["LRANGE", `${keys}${state}`, -start - PAGE, -start - 1];
      const found = ((await from.request(command)) as readonly Buffer[]).map(String);
      if (found.length === 0) break;
      // Reverse a list to get the processing order, because workers take jobs from its end.
      if (!isSorted) found.reverse();
      const jobs = found.flatMap((id, at) => {
        if (isSorted && at % 2 !== 0) return [];
        const dueAt = Math.floor(Number(found[at + 1]) / BULLMQ_DELAY_SCORE_MULTIPLIER);
        return [{ id, at: state === "delayed" ? dueAt : undefined }];
      });
      const sizes = await from.run(jobs.map(({ id }) => ["HSTRLEN", `${keys}${id}`, "data"]));
      for (let first = 0, at = 0, bytes = 0; at < jobs.length; at++) {
        bytes += Number(sizes[at]);
        if (at + 1 < jobs.length && bytes + Number(sizes[at + 1]) <= BATCH_BYTES) continue;
        const batch = jobs.slice(first, at + 1);
        const texts = await from.run(batch.map(({ id }) => ["HGETALL", `${keys}${id}`]));
        for (const reply of texts) if (reply instanceof RespError) throw from.toError(reply);
        const read = batch.map((job, itemLabel) => ({
          ...job,
          fields: fieldsOf(texts[itemLabel]),
        }));
        // Skip entries without a job hash, such as the markers that BullMQ 4 puts in its lists.
        yield read.filter(({ fields }) => fields.size > 0);
        first = at + 1;
        bytes = 0;
      }
    }
  }
}

/**
 * Creates the topic with the retry options that most jobs have, because retries are a per-topic
 * setting.
 */
async function copyRetries(source: Source, { from, to, tally }: Dependencies): Promise<void> {
  const retries = new JobRetryOptionsCounter();
  for await (const jobs of jobsOf(source, from)) {
    for (const { fields } of jobs) retries.add(parseJobOptions(fields));
  }
  if (retries.isEmpty && (await from.request(["ZCARD", `${source.keys}repeat`])) === 0) return;
  const settings = await to.openTopic(source.topic, retries.mostCommon());
  for (const note of retries.notes(source.topic, settings)) tally.note(note);
}

/**
 * Reports the queue's limits, which are not copied. In CronosDB they belong to a consumer group,
 * whose name is unknown.
 */
async function reportUncopiedQueueLimits(
  { topic, keys }: Source,
  { from, tally }: Dependencies,
): Promise<void> {
  const meta = fieldsOf(await from.request(["HGETALL", `${keys}meta`]));
  const advice = `of ${topic} is not copied: set it with limitGroup()`;
  if (meta.has("concurrency")) tally.note(`The concurrency ${meta.get("concurrency")} ${advice}`);
  if (meta.has("max")) {
    tally.note(`The rate limit of ${meta.get("max")} in ${meta.get("duration")} ms ${advice}`);
  }
  const lengths = await from.run(["wait", "paused"].map((list) => ["LLEN", `${keys}${list}`]));
  if (lengths.some((length) => Number(length) > 1)) {
    tally.note(`The waiting jobs of ${topic} keep their order only in a topic with one partition`);
  }
}

/**
 * Publishes the queue's jobs as events. Returns the next run of each scheduler, by scheduler key.
 */
async function copyJobs(source: Source, deps: Dependencies): Promise<ReadonlyMap<string, NextRun>> {
  const { topic, keys } = source;
  const { from, to, tally } = deps;
  const active = (await from.request(["LRANGE", `${keys}active`, 0, -1])) as readonly Buffer[];
  for (const id of active) tally.refuse(`Job ${id} of ${topic}`, "it is active in a worker");
  for (const state of ["completed", "failed"]) {
    const count = Number(await from.request(["ZCARD", `${keys}${state}`]));
    const jobs = pluralize(count, `${state} jobs`);
    if (count > 0) tally.note(`${jobs} of ${topic} ${count === 1 ? "is" : "are"} not copied`);
  }
  const nextRuns = new Map<string, NextRun>();
  const losses = new UncopiedJobFeatureCounter();
  for await (const jobs of jobsOf(source, from)) {
    const events: ImportedJobEvent[] = [];
    const states = await readBullmqJobRelatedData(
      from,
      jobs.map(({ id }) => `${keys}${id}`),
    );
    for (const [place, job] of jobs.entries()) {
      const { at, fields } = job;
      const { meta: results, hasLogs = false, fault: stateFault } = states[place] ?? {};
      const isRetry = Number(fields.get("atm") ?? fields.get("attemptsMade") ?? 0) > 0;
      const run = await nextRunOf({ ...job, isRetry }, keys, from);
      if (run !== undefined) nextRuns.set(run.key, run);
      const id = run?.eventId ?? job.id;
      const content = contentOf(fields);
      const meta = results === undefined ? {} : { meta: { ...content.meta, ...results } };
      const event = { id, at, ...content, ...meta };
      if (run?.isTaken !== false) {
        const fault = stateFault ?? jobFault(topic, event, fields);
        if (fault !== undefined) {
          tally.refuse(`Job ${id} of ${topic}`, fault);
          continue;
        }
        events.push(event);
      }
      losses.add({
        clamped: priorityOf(fields) > PRIORITY_MAX,
        retried: isRetry,
        deduplicated: fields.has("deid"),
        changedRun: run?.isChanged === true,
        parent: results !== undefined,
        child: fields.has("parentKey"),
        progress: hasLogs || (fields.get("progress") ?? "0") !== "0",
      });
    }
    await to.publish(topic, events);
  }
  for (const note of losses.notes(topic)) tally.note(note);
  return nextRuns;
}

interface NextRun {
  /** The key of the job scheduler that created this run. */
  readonly key: string;
  readonly fields: RedisHashFields;
  readonly eventId: string;
  /** True if the run is imported as an event, so that its schedule must not publish it. */
  readonly isTaken: boolean;
  /** True if the job's delay, data or priority was changed after its scheduler created it. */
  readonly isChanged: boolean;
  readonly movedTo: number | undefined;
}

/** Describes the job if it is the next run of a scheduler, and otherwise returns undefined. */
async function nextRunOf(
  { id, at, fields, isRetry }: Job & { readonly isRetry: boolean },
  keys: string,
  from: PipelinedRespClient,
): Promise<NextRun | undefined> {
  const key = fields.get("rjk");
  if (key === undefined) return undefined;
  const next = Number(await from.request(["ZSCORE", `${keys}repeat`, key]));
  if (!id.endsWith(`:${next}`)) return undefined;
  if (at === undefined || isRetry) {
    return { key, fields, eventId: id, isTaken: true, isChanged: false, movedTo: undefined };
  }
  const own = fieldsOf(await from.request(["HGETALL", `${keys}repeat:${key}`]));
  // Use the job's creation time if it is later, because a run that is added late is due at once.
  const planned = Math.max(
    next + repeatOffsetMs(own, fields),
    Number(fields.get("timestamp") ?? 0),
  );
  const isMoved = Math.abs(at - planned) > DUE_ERROR_MS_MAX;
  const isChanged = isMoved || !isDeepStrictEqual(contentOf(fields), templateOf(own, fields));
  const isTaken = isChanged || at < Date.now() + SOON_MS;
  // Use the id that the schedule would give this run, so that a second import cannot duplicate it.
  const eventId = `${scheduleNameFromRepeatKey(key)}@${next}`;
  return { key, fields, eventId, isTaken, isChanged, movedTo: isMoved ? at : undefined };
}

/**
 * Returns the content of the scheduler's future runs. The priority comes from the options, because
 * changePriority() affects only one job and leaves them unchanged.
 */
function templateOf(own: RedisHashFields, job: RedisHashFields | undefined) {
  const fields = new Map([...(job ?? []), ...own]);
  const priority = parseJobOptions(own).priority ?? parseJobOptions(job).priority ?? 0;
  return contentOf(fields.set("priority", String(priority)));
}

function jobFault(
  topic: string,
  event: ImportedJobEvent,
  fields: RedisHashFields,
): string | undefined {
  if (fields.has("defa")) return `it is going to fail without running: ${fields.get("defa")}`;
  const bytes = Buffer.byteLength(topic + event.id + Object.entries(event.meta ?? {}).join());
  if (bytes <= META_BYTES_MAX) return sizeFault(event.id, event.payload);
  const what = "its name and the results of its children";
  return `${what} have ${bytes} bytes: expected at most ${META_BYTES_MAX}`;
}

/**
 * Returns an error if the id or payload is too large. It is checked locally so that a dry run
 * reports it.
 */
function sizeFault(id: string, payload: string): string | undefined {
  const bytes = Buffer.byteLength(payload);
  const characters = [...id].length;
  if (bytes > PAYLOAD_BYTES_MAX) {
    return `its data has ${bytes} bytes: expected at most ${PAYLOAD_BYTES_MAX}`;
  }
  if (characters <= EVENT_ID_CHARACTERS_MAX) return undefined;
  return `its id has ${characters} characters: expected at most ${EVENT_ID_CHARACTERS_MAX}`;
}

function contentOf(fields: RedisHashFields) {
  const name = fields.get("name");
  const priority = -Math.min(priorityOf(fields), PRIORITY_MAX);
  return {
    payload: fields.get("data") ?? "{}",
    ...(name === undefined ? {} : { meta: { name } }),
    ...(priority === 0 ? {} : { priority }),
  };
}

/** Returns the priority of a job, or of a scheduler, which stores it only in its job options. */
function priorityOf(fields: RedisHashFields): number {
  return Math.ceil(Number(fields.get("priority") ?? parseJobOptions(fields).priority)) || 0;
}

interface Schedulers extends Source {
  readonly nextRuns: ReadonlyMap<string, NextRun>;
  readonly timeZone: string | undefined;
}

async function copySchedulers(
  source: Schedulers,
  { from, to, tally }: Dependencies,
): Promise<void> {
  const { topic, keys, nextRuns, timeZone } = source;
  const found = await from.request(["ZRANGE", `${keys}repeat`, 0, -1, "WITHSCORES"]);
  const texts = (found as readonly Buffer[]).map(String);
  const version = String(await from.request(["HGET", `${keys}meta`, "version"]));
  const isBefore6 = !/:(?:[6-9]|\d\d)\./.test(version);
  const rules = texts.length === 0 ? undefined : await to.rulesOf(topic);
  for (let at = 0; at < texts.length; at += 2) {
    const key = texts[at] ?? "";
    const next = Number(texts[at + 1]);
    const own = fieldsOf(await from.request(["HGETALL", `${keys}repeat:${key}`]));
    const { fields: job, isTaken: isNextTaken = false, movedTo } = nextRuns.get(key) ?? {};
    const name = scheduleNameFromRepeatKey(key);
    const content = templateOf(own, job);
    // Add the job's name to messages if the key is only a hash, as for repeatable jobs in BullMQ 5.
    const jobName = /^[\da-f]{32}$/.test(key) ? ` (${content.meta?.name})` : "";
    const itemLabel = `Scheduler ${key}${jobName} of ${topic}`;
    const imported = rules?.get(name);
    const result = repeatableToCronRule({
      own,
      job,
      next,
      isNextTaken,
      movedTo,
      isBefore6,
      timeZone,
      imported,
    });
    if (result === undefined) tally.note(`${itemLabel} has no further runs, and is not copied`);
    else if (typeof result === "string") tally.refuse(itemLabel, result);
    else {
      const schedule = { ...result.rule, ...content };
      const fault =
        sizeFault(name, content.payload) ?? (await to.putSchedule(topic, name, schedule));
      const isSame = imported?.cron === schedule.cron && imported.payload === schedule.payload;
      const replaced = imported && !isSame ? `, replaces the schedule "${imported.cron}"` : "";
      if (fault === undefined) tally.note(itemLabel + result.note + replaced);
      else tally.refuse(itemLabel, fault);
    }
  }
}

function fieldsOf(reply: RespReply | undefined): ReadonlyMap<string, string> {
  const texts = (Array.isArray(reply) ? reply : []).map(String);
  return new Map(texts.flatMap((text, at) => (at % 2 === 0 ? [[text, texts[at + 1] ?? ""]] : [])));
}
