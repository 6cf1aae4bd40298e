/** Combines what LATENCY reports in each process. */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { LatencyMonitor } from "../latency-monitor.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { bulkReplyPayload, parseReplyHeaderNumber, splitReplyElements } from "./read-reply.ts";

/** Runs LATENCY with these arguments in all processes. */
type Ask = (...args: string[]) => Promise<readonly Buffer[]>;

const numberOf = (reply: Buffer | undefined): number => parseReplyHeaderNumber(must(reply));
const textOf = (reply: Buffer | undefined): string => String(bulkReplyPayload(must(reply)));

/** Returns a monitor with the samples of all processes. */
export async function gatherLatencyEvents(ask: Ask, clock: Clock): Promise<LatencyMonitor> {
  const rowsOf = async (...args: string[]): Promise<Buffer[][]> =>
    (await ask(...args)).flatMap(splitReplyElements).map(splitReplyElements);
  const longest = new Map<string, number>();
  for (const [name, , , ms] of await rowsOf("latest"))
    longest.set(textOf(name), Math.max(longest.get(textOf(name)) ?? 0, numberOf(ms)));
  const monitor = new LatencyMonitor(clock);
  for (const [name, longestMs] of longest) {
    const rows = await rowsOf("history", name);
    const samples = rows.map(([at, ms]) => ({ at: numberOf(at), ms: numberOf(ms) }));
    for (const sample of samples.toSorted((a, b) => a.at - b.at))
      monitor.addSample(name, sample, longestMs);
  }
  return monitor;
}

/** Adds up the replies to LATENCY HISTOGRAM, whose counts are cumulative. */
export function mergeLatencyHistograms(reply: ReplyWriter, replies: readonly Buffer[]): void {
  const commands = new Map<string, { calls: number; steps: [us: number, added: number][] }>();
  for (const [name, fields] of replies.flatMap(pairsOf)) {
    const command = getOrCreate(commands, textOf(name), () => ({ calls: 0, steps: [] }));
    const [, calls, , histogram] = splitReplyElements(fields);
    command.calls += numberOf(calls);
    let before = 0;
    for (const [us, count] of pairsOf(must(histogram))) {
      command.steps.push([numberOf(us), numberOf(count) - before]);
      before = numberOf(count);
    }
  }
  reply.map(commands.size);
  for (const [name, { calls, steps }] of commands) {
    const histogram = new Map<number, number>();
    let total = 0;
    for (const [us, added] of steps.toSorted(([a], [b]) => a - b))
      histogram.set(us, (total += added));
    reply.text(name);
    reply.value({ calls, histogram_usec: histogram });
  }
}

function pairsOf(map: Buffer): (readonly [Buffer, Buffer])[] {
  const items = splitReplyElements(map);
  return items.flatMap((key, at) => (at % 2 === 0 ? [[key, must(items[at + 1])] as const] : []));
}
