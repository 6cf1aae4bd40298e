/** Implements the `timeline` command, which prints a histogram of events by due time. */
import type { ParsedArguments } from "../arguments.ts";
import { countColumn, printList, timeColumn } from "../columns.ts";
import { apiPath } from "../shell-http-client.ts";
import { humanDuration } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import { pollUntilComplete, stillCountingMessage } from "../waiting.ts";
import { timeRangeFromArguments } from "./filter.ts";

const BINS = 20;
const BAR_WIDTH = 20;
const TOPICS_PER_PAGE = 1000;

/** The characters for the parts of a bar, which are distinguishable without colour. */
const marks = { done: "░", waiting: "▒", due: "█", dead: "x" } as const;
const counts = Object.keys(marks) as (keyof typeof marks)[];

type Bin = Record<"from" | "to" | keyof typeof marks, number>;

interface TimelinePage {
  readonly bins: readonly Bin[];
  readonly next?: string;
  readonly complete: boolean;
}

export async function timeline(run: CommandContext, given: ParsedArguments): Promise<void> {
  const bins = await readBins(run, given);
  const most = Math.max(1, ...bins.map((bin) => counts.reduce((sum, name) => sum + bin[name], 0)));
  const bar = (bin: Bin): string => {
    return counts
      .map((name) => marks[name].repeat(Math.ceil((bin[name] / most) * BAR_WIDTH)))
      .join("");
  };
  const now = Date.now();
  const to = timeColumn<Bin>("to", (bin) => bin.to);
  const span = (bin: Bin): string => {
    return (bin.from <= now && now < bin.to ? "now, " : "") + humanDuration(bin.to - bin.from);
  };
  await printList<Bin>(run, {
    pages: [bins],
    columns: [
      timeColumn("from", (bin) => bin.from),
      run.format === "table" ? { name: "for", shown: span, isRight: true } : to,
      ...counts.map((name) => countColumn<Bin>(name, (bin) => bin[name])),
      { name: "", shown: bar },
    ],
    empty: "No events",
  });
}

async function readBins(run: CommandContext, given: ParsedArguments): Promise<readonly Bin[]> {
  const { from, to } = timeRangeFromArguments(given);
  const query = {
    topic: given.text("topic"),
    from,
    to,
    bins: given.number("bins") ?? BINS,
    // Without a range, use a logarithmic scale that shows both the next minute and the next month.
    scale: from === undefined && to === undefined ? "log" : "linear",
    limit: TOPICS_PER_PAGE,
  };
  const ask = (more: object): Promise<TimelinePage> => {
    return pollUntilComplete(
      run,
      () => run.get<TimelinePage>(apiPath`timeline`, { ...query, ...more }),
      stillCountingMessage,
    );
  };
  const first = await ask({});
  const range = { from: first.bins[0]?.from, to: first.bins.at(-1)?.to };
  for (let { next } = first; next !== undefined;) {
    const page = await ask({ ...range, after: next });
    for (const [at, bin] of first.bins.entries()) {
      for (const name of counts) bin[name] += page.bins[at]?.[name] ?? 0;
    }
    ({ next } = page);
  }
  return first.bins;
}
