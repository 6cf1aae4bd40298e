/**
 * Adds jobs and job schedulers to a BullMQ 5 or 6 queue, using the Redis keys described in
 * import-bullmq.ts. Every job is added as delayed, and workers promote due jobs according to their
 * priority. A scheduler is added with the job for its next run, and the worker that takes that job
 * schedules the following run. The `marker` key wakes the workers.
 */
import { BULLMQ_DELAY_SCORE_MULTIPLIER } from "./import-bullmq.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespCommand, PipelinedRespClient } from "./pipelined-resp-client.ts";

/**
 * Adds a job, or a scheduler with its next job, unless it already exists. Jobs that are due in the
 * same millisecond get increasing scores.
 *
 *   KEYS  job, delayed, marker, meta; for a scheduler also its hash, repeat
 *   ARGV  job id, due time, fields of the job; for a scheduler also its name, its fields
 */
const addScript = `
if redis.call("EXISTS", KEYS[5] or KEYS[1]) == 1 then return 0 end
local low = ARGV[2] * ${BULLMQ_DELAY_SCORE_MULTIPLIER}
local high = low + ${BULLMQ_DELAY_SCORE_MULTIPLIER - 1}
local last = redis.call("ZREVRANGEBYSCORE", KEYS[2], high, low, "WITHSCORES", "LIMIT", 0, 1)[2]
redis.call("HSET", KEYS[1], unpack(cjson.decode(ARGV[3])))
redis.call("ZADD", KEYS[2], last and math.min(last + 1, high) or low, ARGV[1])
local first = redis.call("ZRANGE", KEYS[2], 0, 0, "WITHSCORES")[2]
redis.call("ZADD", KEYS[3], math.floor(first / ${BULLMQ_DELAY_SCORE_MULTIPLIER}), "1")
redis.call("HSETNX", KEYS[4], "opts.maxLenEvents", 10000)
if KEYS[5] then
  redis.call("HSET", KEYS[5], unpack(cjson.decode(ARGV[5])))
  redis.call("ZADD", KEYS[6], ARGV[2], ARGV[4])
end
return 1`;

/**
 * Pauses a queue. BullMQ 5 keeps the waiting jobs of a paused queue in a list of their own, and
 * BullMQ 6 takes them back from there when the queue is resumed.
 *
 *   KEYS  meta, wait, paused
 */
const pauseScript = `
if redis.call("HSET", KEYS[1], "paused", 1) == 1 and redis.call("EXISTS", KEYS[2]) == 1 then
  redis.call("RENAMENX", KEYS[2], KEYS[3])
end`;

export interface BullJob {
  readonly id: string;
  readonly name: string;
  /** The job's data as JSON text. */
  readonly data: string;
  /** The BullMQ priority. Jobs with 0 (no priority) run first, then 1, 2 and so on. */
  readonly priority: number;
  /** The due time in Unix milliseconds. */
  readonly at: number;
}

/** The repeat options of a scheduler, under BullMQ's names. */
export interface RepeatOptions {
  readonly pattern?: string;
  readonly tz?: string;
  readonly every?: number;
  readonly offset?: number;
  readonly startDate?: number;
  readonly endDate?: number;
}

/** True if the job was added, false if it already existed, or the error message from Redis. */
export type AddJobResult = boolean | string;

export class BullmqQueue {
  /** The options `attempts` and `backoff` of the jobs that are added. */
  retries: object = {};
  readonly #link: PipelinedRespClient;
  readonly #keys: string;
  readonly #script: string;

  private constructor(link: PipelinedRespClient, keys: string, script: string) {
    this.#link = link;
    this.#keys = keys;
    this.#script = script;
  }

  static async open(link: PipelinedRespClient, prefix: string, name: string): Promise<BullmqQueue> {
    const script = String(await link.request(["SCRIPT", "LOAD", addScript]));
    return new BullmqQueue(link, `${prefix}:${name}:`, script);
  }

  async pause(): Promise<void> {
    const keys = ["meta", "wait", "paused"].map((name) => `${this.#keys}${name}`);
    await this.#link.request(["EVAL", pauseScript, keys.length, ...keys]);
  }

  /** Returns the data of each job, or undefined for a job that does not exist. */
  async dataOf(ids: readonly string[]): Promise<(string | undefined)[]> {
    const replies = await this.#link.run(ids.map((id) => ["HGET", `${this.#keys}${id}`, "data"]));
    return replies.map((reply) => (Buffer.isBuffer(reply) ? reply.toString() : undefined));
  }

  addJobs(jobs: readonly BullJob[]): Promise<AddJobResult[]> {
    return this.#run(
      jobs.map((job) => {
        const fields = jobFields(job, this.retries);
        return ["EVALSHA", this.#script, 4, ...this.#keysOf(job), job.id, job.at, fields];
      }),
    );
  }

  /** Adds a scheduler. `next` is the job for its next run, and `next.id` is the scheduler's id. */
  async addScheduler(next: BullJob, repeat: RepeatOptions): Promise<AddJobResult> {
    const { id, name, data, priority, at } = next;
    const job = { ...next, id: `repeat:${id}:${at}` };
    const options = { repeat: { ...repeat, count: 1 }, repeatJobKey: id, prevMillis: at };
    const template = { opts: JSON.stringify({ ...this.retries, priority: priority || undefined }) };
    const keys = [...this.#keysOf(job), `${this.#keys}repeat:${id}`, `${this.#keys}repeat`];
    const own = flat({ name, data, ...template, ...repeat, ic: 1 });
    const fields = jobFields(job, { ...this.retries, ...options }, { rjk: id });
    const values = [job.id, at, fields, id, own];
    const [added = false] = await this.#run([["EVALSHA", this.#script, 6, ...keys, ...values]]);
    return added;
  }

  #keysOf({ id }: BullJob): string[] {
    return [id, "delayed", "marker", "meta"].map((name) => `${this.#keys}${name}`);
  }

  async #run(commands: readonly RespCommand[]): Promise<AddJobResult[]> {
    const replies = await this.#link.run(commands);
    return replies.map((reply) => (reply instanceof RespError ? reply.message : reply === 1));
  }
}

function jobFields({ id, name, data, priority, at }: BullJob, options = {}, more = {}): string {
  const timestamp = Math.min(at, Date.now());
  const delay = at - timestamp;
  const own = { jobId: id, attempts: 0, delay, ...(priority === 0 ? {} : { priority }) };
  const opts = JSON.stringify({ ...own, ...options });
  return flat({ name, data, opts, timestamp, delay, priority, ...more });
}

/** Encodes fields as a JSON array of alternating names and values, for HSET. */
function flat(fields: Readonly<Record<string, string | number>>): string {
  return JSON.stringify(Object.entries(fields).flat().map(String));
}
