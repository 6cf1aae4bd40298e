/**
 * Reads a BullMQ job's extra state, such as child results and logs, and reports the state that an
 * import cannot preserve.
 */
import { META_BYTES_MAX, PRIORITY_MAX } from "../../models/events/messages/event-error.ts";
import { pluralize } from "./pluralize.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";

/** The summary line for each kind of loss. JOBS is replaced by text such as "2 jobs of mails". */
const lossTexts = {
  clamped: `JOBS had a priority above ${PRIORITY_MAX}, which becomes the lowest, -${PRIORITY_MAX}`,
  retried: "JOBS: the count of attempts restarts",
  deduplicated: "The deduplication ids of JOBS are dropped",
  changedRun: "JOBS: the next run of a scheduler was changed, and becomes an event of its own",
  parent: "JOBS: the results of the children are in meta.childrenValues and meta.childrenFailures",
  child: "JOBS: the link to the parent in the flow is dropped",
  progress: "The progress and logs of JOBS are dropped",
} as const;

type Loss = keyof typeof lossTexts;

export class UncopiedJobFeatureCounter {
  readonly #counts = new Map<string, number>();

  add(job: Readonly<Record<Loss, boolean>>): void {
    for (const [loss, applies] of Object.entries(job)) {
      if (applies) this.#counts.set(loss, (this.#counts.get(loss) ?? 0) + 1);
    }
  }

  notes(topic: string): string[] {
    return Object.entries(lossTexts).flatMap(([loss, text]) => {
      const count = this.#counts.get(loss);
      if (count === undefined) return [];
      return text.replace("JOBS", () => `${pluralize(count, "jobs")} of ${topic}`);
    });
  }
}

export interface BullmqJobRelatedData {
  /**
   * The results and errors of the job's children, as JSON objects keyed by each child's Redis key.
   */
  readonly meta?: Readonly<Record<string, string>>;
  readonly hasLogs: boolean;
  /** Why the job cannot be copied. */
  readonly fault?: string;
}

/** Returns the state of each job. `jobs` are the Redis keys of the job hashes. */
export async function readBullmqJobRelatedData(
  from: PipelinedRespClient,
  jobs: readonly string[],
): Promise<BullmqJobRelatedData[]> {
  const replies = await from.run(
    jobs.flatMap((key) => [
      ["EXISTS", `${key}:processed`, `${key}:failed`],
      ["EXISTS", `${key}:logs`],
    ]),
  );
  for (const reply of replies) if (reply instanceof RespError) throw from.toError(reply);
  const states: BullmqJobRelatedData[] = [];
  for (const [at, key] of jobs.entries()) {
    const children = replies[2 * at] === 0 ? {} : await childrenOf(from, key);
    states.push({ hasLogs: replies[2 * at + 1] !== 0, ...children });
  }
  return states;
}

async function childrenOf(
  from: PipelinedRespClient,
  job: string,
): Promise<Omit<BullmqJobRelatedData, "hasLogs">> {
  const meta: Record<string, string> = {};
  let bytes = 0;
  for (const [name, end] of [
    ["childrenValues", "processed"],
    ["childrenFailures", "failed"],
  ]) {
    const members = new Map<string, string>();
    let cursor = "0";
    do {
      const page = await from.request(["HSCAN", `${job}:${end}`, cursor]);
      const [next, texts] = page as readonly [Buffer, readonly Buffer[]];
      cursor = String(next);
      for (let at = 0; at < texts.length; at += 2) {
        const child = JSON.stringify(String(texts[at]));
        const text = String(texts[at + 1]);
        // Quote only error texts. Results are already JSON, or empty if the child job returned
        // nothing.
        const member = `${child}:${end === "failed" ? JSON.stringify(text) : text || "null"}`;
        members.set(child, member);
        bytes += Buffer.byteLength(member);
      }
      if (bytes > META_BYTES_MAX) {
        return { fault: `the results of its children exceed the ${META_BYTES_MAX} bytes of meta` };
      }
    } while (cursor !== "0");
    if (members.size > 0) meta[String(name)] = `{${[...members.values()].sort().join()}}`;
  }
  return { meta };
}
