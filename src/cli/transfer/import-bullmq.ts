/**
 * `cronosdb import bullmq`: jobs that are still to run, and job schedulers. BullMQ keeps them in
 * Redis, for each queue under `prefix:queue:`
 *
 *   delayed          sorted set of job ids; the score is the due time, Unix ms, times 4096
 *   wait, paused     lists of job ids; prioritized: a sorted set
 *   waiting-children sorted set of the parents of flows
 *   meta             hash; has `paused` while the queue is
 *   repeat           sorted set of schedulers by their next run, Unix ms; repeat:ID is a hash
 *   ID               hash of a job: name, data, priority, …
 */
import { CronosError } from "../../base/errors.ts";
import { openRedis } from "./redis-links.ts";
import type { RespLink, RespReply } from "./resp-link.ts";
import { errorIn, ServerLink } from "./server-link.ts";
import type { TransferGiven } from "./transfer-options.ts";
import type { TransferTally } from "./transfer-tally.ts";

const PAGE = 500;
export const SCORES_PER_MS = 4096;
const PRIORITY_MIN = -9;

export interface BullmqGiven extends TransferGiven {
  readonly queue?: string;
  readonly prefix?: string;
}

interface Parts {
  readonly from: RespLink;
  /** Undefined: nothing is written. */
  readonly to: ServerLink | undefined;
  readonly tally: TransferTally;
}

export async function importBullmq(
  url: string,
  given: BullmqGiven,
  tally: TransferTally,
): Promise<void> {
  const { queue, prefix = "bull", dryRun } = given;
  const from = await openRedis(url);
  try {
    const all = await queuesOf(from, prefix);
    const queues = queue === undefined ? all : all.filter((name) => name === queue);
    if (queues.length === 0) {
      const found = all.length === 0 ? "none" : all.join(", ");
      throw new CronosError("NOT_FOUND", `No queue ${queue ?? ""} at ${prefix}: found ${found}`);
    }
    const parts = { from, to: dryRun === true ? undefined : new ServerLink(given), tally };
    for (const name of queues) {
      const source = { topic: name, keys: `${prefix}:${name}:` };
      await copyPause(source, parts);
      await copyJobs(source, parts);
      await refuseParents(source, parts);
      await copySchedulers(source, parts);
    }
  } finally {
    from.close();
  }
}

async function queuesOf(from: RespLink, prefix: string): Promise<string[]> {
  const names = new Set<string>();
  const pattern = `${prefix.replaceAll(/[*?[\]\\]/g, "\\$&")}:*:meta`;
  let cursor = "0";
  do {
    const scan = ["SCAN", cursor, "MATCH", pattern, "COUNT", 1000];
    const [next, keys] = (await from.ask(scan)) as readonly [Buffer, readonly Buffer[]];
    cursor = String(next);
    for (const key of keys) names.add(String(key).slice(prefix.length + 1, -":meta".length));
  } while (cursor !== "0");
  return [...names].sort();
}

interface Source {
  readonly topic: string;
  readonly keys: string;
}

/** Comes first, so that no consumer gets a job meanwhile. */
async function copyPause({ topic, keys }: Source, { from, to, tally }: Parts): Promise<void> {
  if ((await from.ask(["HEXISTS", `${keys}meta`, "paused"])) !== 1) return;
  await to?.text(`/api/v1/topics/${encodeURIComponent(topic)}/pause`, { body: Buffer.alloc(0) });
  tally.note(`Topic ${topic} is paused, as its queue is`);
}

/** As events they would run before their children. */
async function refuseParents({ topic, keys }: Source, { from, tally }: Parts): Promise<void> {
  const key = `${keys}waiting-children`;
  const ids = (await from.ask(["ZRANGE", key, 0, PAGE - 1])) as readonly Buffer[];
  const reason = "it waits for the children of its flow, and an event cannot";
  for (const id of ids) tally.refuse(`Job ${String(id)} of ${topic}`, reason);
  if (ids.length === PAGE) tally.refuseMany(Number(await from.ask(["ZCARD", key])) - PAGE);
}

async function copyJobs({ topic, keys }: Source, { from, to, tally }: Parts): Promise<void> {
  const active = Number(await from.ask(["LLEN", `${keys}active`]));
  if (active > 0) tally.note(`${active} jobs of ${topic} are in work and not copied`);
  for (const state of ["delayed", "prioritized", "wait", "paused"]) {
    const isSorted = state === "delayed" || state === "prioritized";
    for (let start = 0; ; start += PAGE) {
      const command = isSorted
        ? ["ZRANGE", `${keys}${state}`, start, start + PAGE - 1, "WITHSCORES"]
        : ["LRANGE", `${keys}${state}`, -start - PAGE, -start - 1];
      const found = ((await from.ask(command)) as readonly Buffer[]).map(String);
      if (found.length === 0) break;
      // Workers take jobs from the end of a list.
      if (!isSorted) found.reverse();
      const step = isSorted ? 2 : 1;
      const jobs = found.flatMap((id, at) => {
        // Schedules publish the coming runs themselves.
        const isRun = state === "delayed" && id.startsWith("repeat:");
        if (at % step !== 0 || isRun) return [];
        const dueAt = Math.floor(Number(found[at + 1]) / SCORES_PER_MS);
        return [{ id, at: state === "delayed" ? dueAt : undefined }];
      });
      const texts = await from.run(jobs.map(({ id }) => ["HGETALL", `${keys}${id}`]));
      const events = jobs.map((job, place) => eventOf(job, fieldsOf(texts[place])));
      await publish(topic, events, { from, to, tally });
    }
  }
}

interface Job {
  readonly id: string;
  /** Undefined: now. */
  readonly at: number | undefined;
}

function eventOf(job: Job, fields: ReadonlyMap<string, string>) {
  return { ...job, ...contentOf(fields) };
}

function contentOf(fields: ReadonlyMap<string, string>) {
  const name = fields.get("name");
  // A scheduler has it only among the options of its jobs.
  const given = fields.get("priority") ?? /"priority":(\d+)/.exec(fields.get("opts") ?? "")?.[1];
  const priority = Math.max(PRIORITY_MIN, -Number(given ?? 0));
  return {
    payload: fields.get("data") ?? "{}",
    ...(name === undefined ? {} : { meta: { name } }),
    ...(priority === 0 ? {} : { priority }),
  };
}

async function publish(
  topic: string,
  events: readonly ReturnType<typeof eventOf>[],
  { to, tally }: Parts,
): Promise<void> {
  if (events.length === 0) return;
  if (to === undefined) return tally.wrote(events.length);
  const path = `/api/v1/topics/${encodeURIComponent(topic)}/events/batch`;
  const headers = { "content-type": "application/json" };
  const answer = await to.text(path, { headers, body: JSON.stringify({ events }) });
  const { published, duplicates, errors } = JSON.parse(answer) as BatchAnswer;
  tally.skipped += duplicates;
  for (const { index, message } of errors) tally.refuse(`Job ${events[index]?.id}`, message);
  tally.wrote(published);
}

interface BatchAnswer {
  readonly published: number;
  readonly duplicates: number;
  readonly errors: readonly { readonly index: number; readonly message: string }[];
}

async function copySchedulers({ topic, keys }: Source, { from, to, tally }: Parts): Promise<void> {
  const found = await from.ask(["ZRANGE", `${keys}repeat`, 0, -1, "WITHSCORES"]);
  const texts = (found as readonly Buffer[]).map(String);
  for (let at = 0; at < texts.length; at += 2) {
    const name = texts[at] ?? "";
    const place = `Scheduler ${name} of ${topic}`;
    const fields = fieldsOf(await from.ask(["HGETALL", `${keys}repeat:${name}`]));
    const schedule = scheduleOf(fields, Number(texts[at + 1]));
    if (typeof schedule === "string") {
      tally.refuse(place, schedule);
      continue;
    }
    if (to !== undefined) {
      const [inTopic, named] = [topic, name].map(encodeURIComponent);
      const path = `/api/v1/topics/${inTopic}/schedules/${named}`;
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify(schedule);
      const answer = await to.ask(path, { method: "PUT", headers, body });
      const text = await answer.text();
      if (answer.status === 400) {
        tally.refuse(place, errorIn(text));
        continue;
      }
      if (!answer.ok) throw to.refusal(answer.status, text);
    }
    tally.note(place);
  }
}

/** The body of a schedule, or why it cannot be one. */
function scheduleOf(fields: ReadonlyMap<string, string>, next: number): object | string {
  const [pattern, every, limit] = ["pattern", "every", "limit"].map((name) => fields.get(name));
  if (limit !== undefined) return `it ends after ${limit} runs, and schedules have no such limit`;
  const [timeZone, endAt] = [fields.get("tz"), timeOf(fields.get("endDate"))];
  const rest = {
    ...contentOf(fields),
    ...(timeZone === undefined ? {} : { timeZone }),
    ...(endAt > 0 ? { endAt } : {}),
  };
  const startAt = timeOf(fields.get("startDate"));
  if (pattern !== undefined) return { cron: pattern, ...rest, ...(startAt > 0 ? { startAt } : {}) };
  const seconds = Number(every) / 1000;
  if (Number.isInteger(seconds)) return { cron: `@every ${seconds}s`, startAt: next, ...rest };
  return `its interval is ${every} ms, and those of schedules are whole seconds`;
}

/** Unix ms, or a date as its user wrote it; 0: none. */
function timeOf(text = "0"): number {
  return /^\d+$/.test(text) ? Number(text) : Date.parse(text) || 0;
}

function fieldsOf(reply: RespReply | undefined): ReadonlyMap<string, string> {
  const texts = (Array.isArray(reply) ? reply : []).map(String);
  return new Map(texts.flatMap((text, at) => (at % 2 === 0 ? [[text, texts[at + 1] ?? ""]] : [])));
}
