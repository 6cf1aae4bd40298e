/**
 * Implements the `top` command, a live view of the groups that are furthest behind. Rates are
 * computed from two consecutive samples. If the server does not respond, the last statistics stay
 * on the screen with their age. With piped output, it takes two samples and prints the groups once.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { TopicBacklogStats, GroupResponse, TopicResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import { printList } from "../columns.ts";
import { usageError } from "../failures.ts";
import { countWithNoun, humanDuration, timeText } from "../human-readable.ts";
import type { TextStyle } from "../screen.ts";
import { CommandContext } from "../session.ts";
import { TablePrinter } from "../table.ts";
import { isServerUnavailable, waitUntilDoneOrCtrlC } from "../waiting.ts";
import { groupColumns } from "./group-health.ts";
import type { GroupRow, GroupRates } from "./group-health.ts";
import { readGroups, readTopics, topicColumns } from "./lists.ts";
import { backlogText } from "./status.ts";

const EVERY_MS = 2000;
const EVERY_MS_MIN = 100;
const EVERY_MS_MAX = 3_600_000;

interface Sample {
  readonly time: number;
  readonly topics: readonly TopicResponse[];
  readonly groups: readonly GroupResponse[];
}

type Line = readonly [text: string, style?: TextStyle];

export async function top(run: CommandContext, given: ParsedArguments): Promise<void> {
  const everyMs = given.number("every") ?? EVERY_MS;
  if (everyMs < EVERY_MS_MIN || everyMs > EVERY_MS_MAX) {
    throw usageError(`Invalid every ${humanDuration(everyMs)}: expected 100ms to 1h`);
  }
  const topic = given.text("topic");
  const first = await takeSample(run, topic);
  if (run.screen.isInteractive && run.format === "table") {
    return waitUntilDoneOrCtrlC(run, follow(run, first, { topic, everyMs }));
  }
  await sleep(everyMs, undefined, { signal: run.signal });
  await printList<GroupRow>(run, {
    pages: [rowsOf(await takeSample(run, topic), first)],
    columns: groupColumns,
    jsonOf: ({ answer, pace }) => ({ ...answer, perSecond: pace }),
    empty: "No groups",
  });
}

async function follow(
  run: CommandContext,
  first: Sample,
  { topic, everyMs }: { readonly topic: string | undefined; readonly everyMs: number },
): Promise<void> {
  const ending = new AbortController();
  const signal = AbortSignal.any([run.signal, ending.signal]);
  const keys = untilQuit(run, signal).finally(() => ending.abort());
  let before: Sample | undefined;
  let last = first;
  let fault: string | undefined;
  try {
    for (;;) {
      run.screen.paint([headOf(run, last, fault), ...bodyOf(run, last, before)]);
      await sleep(everyMs, undefined, { signal });
      try {
        const sample = await takeSample(new CommandContext(run.session, signal), topic);
        before = last;
        last = sample;
        fault = undefined;
      } catch (error) {
        if (!isServerUnavailable(error)) throw error;
        fault = error.message;
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    ending.abort();
    await keys;
  }
}

async function untilQuit({ session }: CommandContext, signal: AbortSignal): Promise<void> {
  for (;;) {
    const key = await session.keyboard.key(signal).catch(() => undefined);
    if (key === undefined || key === "q" || key === "escape") return;
  }
}

async function takeSample(run: CommandContext, topic: string | undefined): Promise<Sample> {
  const [topics, groups] = await Promise.all([readTopics(run), readGroups(run, topic)]);
  const own = topics.filter((each) => topic === undefined || each.topic === topic);
  return { time: Date.now(), topics: own, groups };
}

function headOf(
  { session, zone }: CommandContext,
  { time }: Sample,
  fault: string | undefined,
): Line {
  if (fault !== undefined) return [`${humanDuration(Date.now() - time)} old. ${fault}`, "red"];
  return [`${session.link.url.host} at ${timeText(time, zone)}; q ends it`, "dim"];
}

function bodyOf(run: CommandContext, last: Sample, before: Sample | undefined): Line[] {
  const sums = backlogText(last.topics);
  // Reserve six rows: the title, the totals, and a blank line and a header for each table.
  const availableRows = Math.max(2, run.screen.rows - 6);
  const groups = rowsOf(last, before).slice(
    0,
    Math.max(availableRows - last.topics.length, availableRows >> 1),
  );
  const topics = last.topics.toSorted(byOldest).slice(0, availableRows - groups.length);
  return [
    [
      `${countWithNoun(last.topics.length, "topic")}, ${countWithNoun(last.groups.length, "group")}: ${sums}`,
    ],
    ...linesOf(new TablePrinter(run, groupColumns), groups),
    ...linesOf(new TablePrinter(run, topicColumns), topics),
  ];
}

function linesOf<Row>(table: TablePrinter<Row>, rows: readonly Row[]): Line[] {
  const lines = table.aligned(rows).map((line): Line => [line]);
  return rows.length === 0 ? [] : [[""], [table.header(), "bold"], ...lines];
}

function rowsOf(last: Sample, before: Sample | undefined): GroupRow[] {
  const now = totalsOf(last);
  const then = before && totalsOf(before);
  const seconds = Math.max(1, last.time - (before?.time ?? 0)) / 1000;
  return last.groups.toSorted(byOldest).map((answer) => {
    const total = now.get(keyOf(answer));
    const earlier = then?.get(keyOf(answer));
    if (total === undefined || earlier === undefined) return { answer };
    // Clamp rates at 0, because the totals are reset when the server restarts.
    const rate = (name: keyof GroupRates): number =>
      Math.max(0, total[name] - earlier[name]) / seconds;
    const pace = {
      fired: rate("fired"),
      acknowledged: rate("acknowledged"),
      failed: rate("failed"),
    };
    return { answer, pace };
  });
}

function totalsOf({ topics, groups }: Sample): Map<string, GroupRates> {
  const firedIn = new Map(topics.map(({ topic, fired = 0 }) => [topic, fired]));
  return new Map(
    groups.map((group) => {
      const { acknowledged = 0, failed = 0 } = group.totals ?? {};
      return [keyOf(group), { fired: firedIn.get(group.topic) ?? 0, acknowledged, failed }];
    }),
  );
}

function keyOf({ topic, group }: GroupResponse): string {
  return JSON.stringify([topic, group]);
}

function byOldest(a: TopicBacklogStats, b: TopicBacklogStats): number {
  return (a.oldestDueAt ?? Number.MAX_VALUE) - (b.oldestDueAt ?? Number.MAX_VALUE);
}
