/** Implements the shell's `help` and `help NAME` commands. */
import { nearestName } from "../../base/nearest-name.ts";
import { suggestion, wrongUse } from "./failures.ts";
import { askOverHttp } from "./redis-commands.ts";
import { safeLine } from "./safe-text.ts";
import type { Run } from "./session.ts";
import { queryWords, sharedWords } from "./statement.ts";
import { pairLines } from "./table.ts";
import { clauseLines, usageOf } from "./word-grammar.ts";
import { wordNamed, words } from "./words.ts";

export interface Helped {
  readonly usage: string;
  readonly summary: string;
}

const redis = {
  usage: "GET a, BEGIN, SUBSCRIBE news",
  summary: "Run any Redis protocol command",
};
const influxql = { usage: "SELECT …; SHOW …;", summary: "InfluxQL; end with ; or an empty line" };
const insert = { usage: "INSERT cpu,host=a load=0.5", summary: "Write a point" };

export async function help(run: Run, name: string, own: readonly Helped[]): Promise<void> {
  if (name === "") return overview(run, own);
  const lower = name.toLowerCase();
  const word = sharedWords.includes(lower) && name !== lower ? undefined : wordNamed(lower);
  if (word !== undefined && name !== "SHOW") {
    const lines = [word.summary, ...clauseLines(word), `Example: ${word.example}`];
    await run.screen.print([usageOf(word)], "bold");
    return run.screen.print(lines);
  }
  const known = queryWords.includes(lower)
    ? influxql
    : [...own, insert].find(({ usage }) => usage.toLowerCase().split(" ")[0] === lower);
  const { usage, summary } = known ?? (await commandHelp(run, lower));
  await run.screen.print([safeLine(`${usage}  ${summary}`)]);
}

async function overview({ screen }: Run, own: readonly Helped[]): Promise<void> {
  const plain = words.map((word) => ({ usage: usageOf(word), summary: word.summary }));
  const parts = [
    ["Events and the server; help COMMAND shows the details", plain],
    [
      "Keys and time series; help NAME describes a Redis protocol command",
      [redis, influxql, insert],
    ],
    ["The shell; Tab completes, Ctrl-C cancels a command", own],
  ] as const;
  for (const [title, rows] of parts) {
    await screen.print([title], "bold");
    await screen.print(pairLines(rows.map(({ usage, summary }) => [`  ${usage}`, summary])));
  }
}

async function commandHelp(run: Run, name: string): Promise<Helped> {
  const docs = await askOverHttp(run, ["COMMAND", "DOCS", name.replace(/\s+/, "|")]);
  const [found] = Object.values(docs as Record<string, { readonly summary: string }>);
  if (found !== undefined) return { usage: name.toUpperCase(), summary: found.summary };
  const meant = nearestName(
    name,
    words.map((word) => word.name),
  );
  throw wrongUse(`No help for ${name}${suggestion(meant)}`);
}
