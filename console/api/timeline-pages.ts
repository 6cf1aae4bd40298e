/**
 * Assembles the timeline of many topics from several pages. The server ends a page when it reaches
 * its time limit.
 */
import type { Operations } from "./operations.ts";

/** The time budget for all pages together. It is well below the 15 s timeout of a poll. */
const READ_MS_MAX = 6000;

type Page = Operations["getTimeline"]["answer"];
type Query = Operations["getTimeline"]["given"];

export interface Timeline extends Omit<Page, "now" | "topics"> {
  /**
   * The topics, each with the bins of its page, since logarithmic bins shift with the server clock.
   */
  readonly topics: readonly (Page["topics"][number] & Pick<Page, "bins">)[];
}

/**
 * Fetches pages until it has `limit` topics or runs out of time. `next` is set if topics remain.
 */
export async function readTimeline(
  query: Query,
  ask: (query: Query) => Promise<Page>,
): Promise<Timeline> {
  const began = performance.now();
  const topics: Timeline["topics"][number][] = [];
  const sums = new Map<string, Page["bins"][number]>();
  let { after, limit = 1 } = query;
  let complete = true;
  do {
    const page = await ask({ ...query, after, limit });
    topics.push(...page.topics.map((each) => ({ ...each, bins: page.bins })));
    for (const bin of page.bins) {
      const key = `${bin.from} ${bin.to}`;
      const sum = (kind: "due" | "waiting" | "done" | "dead") =>
        bin[kind] + (sums.get(key)?.[kind] ?? 0);
      const due = sum("due");
      const waiting = sum("waiting");
      const done = sum("done");
      const dead = sum("dead");
      sums.set(key, { ...bin, due, waiting, done, dead });
    }
    after = page.next;
    limit = limit - page.topics.length;
    complete &&= page.complete;
  } while (after !== undefined && limit > 0 && performance.now() - began < READ_MS_MAX);
  const bins = [...sums.values()].sort((a, b) => a.from - b.from);
  return { bins, topics, next: after, complete };
}
