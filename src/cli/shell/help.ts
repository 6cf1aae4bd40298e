/** Implements the shell's `help` and `help NAME` commands. */
import { nearestName } from "../../base/nearest-name.ts";
import { didYouMeanSuffix, usageError } from "./failures.ts";
import { runRedisOverHttp } from "./redis-command-runner.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import type { CommandContext } from "./session.ts";
import { influxqlVerbs, namesSharedWithRedis } from "./statement.ts";
import { formatNameValueLines } from "./table.ts";
import { argumentHelpLines, usageOf } from "./builtin-grammar.ts";
import { findBuiltinCommand, builtinCommands } from "./builtin-commands.ts";

export interface HelpEntry {
  readonly usage: string;
  readonly summary: string;
}

const redis = {
  usage: "GET a, BEGIN, SUBSCRIBE news",
  summary: "Run any Redis protocol command",
};
const influxql = { usage: "SELECT …; SHOW …;", summary: "InfluxQL; end with ; or an empty line" };
const insert = { usage: "INSERT cpu,host=a load=0.5", summary: "Write a point" };

export async function printHelp(
  run: CommandContext,
  name: string,
  own: readonly HelpEntry[],
): Promise<void> {
  if (name === "") return overview(run, own);
  const lower = name.toLowerCase();
  const word =
    namesSharedWithRedis.includes(lower) && name !== lower ? undefined : findBuiltinCommand(lower);
  if (word !== undefined && name !== "SHOW") {
    const lines = [word.summary, ...argumentHelpLines(word), `Example: ${word.example}`];
    await run.screen.print([usageOf(word)], "bold");
    return run.screen.print(lines);
  }
  const known = influxqlVerbs.includes(lower)
    ? influxql
    : [...own, insert].find(({ usage }) => usage.toLowerCase().split(" ")[0] === lower);
  const { usage, summary } = known ?? (await commandHelp(run, lower));
  await run.screen.print([escapeTerminalLine(`${usage}  ${summary}`)]);
}

async function overview({ screen }: CommandContext, own: readonly HelpEntry[]): Promise<void> {
  const plain = builtinCommands.map((word) => ({ usage: usageOf(word), summary: word.summary }));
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
    await screen.print(
      formatNameValueLines(rows.map(({ usage, summary }) => [`  ${usage}`, summary])),
    );
  }
}

async function commandHelp(run: CommandContext, name: string): Promise<HelpEntry> {
  const docs = await runRedisOverHttp(run, ["COMMAND", "DOCS", name.replace(/\s+/, "|")]);
  const [found] = Object.values(docs as Record<string, { readonly summary: string }>);
  if (found !== undefined) return { usage: name.toUpperCase(), summary: found.summary };
  const meant = nearestName(
    name,
    builtinCommands.map((word) => word.name),
  );
  throw usageError(`No help for ${name}${didYouMeanSuffix(meant)}`);
}
