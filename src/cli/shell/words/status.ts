/**
 * Implements the `status` command, which prints current problems and key statistics. It fails if
 * the server is not ready.
 */
import type { LimitReport } from "../../../engine/limits/limits.ts";
import type { ServerStatus } from "../../../protocols/http/server-control.ts";
import type { TopicResponse } from "../responses.ts";
import { printList, tagsText, textColumn, formatOptional } from "../columns.ts";
import { ServerError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { countWithNoun, formatGroupedCount, sizeText, humanDuration } from "../human-readable.ts";
import { toTerminalSafeJson, escapeTerminalLine } from "../safe-text.ts";
import type { CommandContext } from "../session.ts";
import { formatNameValueLines, TablePrinter } from "../table.ts";
import { findStatusProblems } from "./status-problems.ts";
import type { CollectedServerState } from "./status-problems.ts";
import { limitColumns, readLimits } from "./limits.ts";
import { readGroups, readSchedules, readTopics } from "./lists.ts";
import { readDeadLetterErrors } from "./searches.ts";

const LINES_MAX = 5;
const backlogNames = ["pending", "waiting", "out", "dead"] as const;

type Fact = readonly [name: string, text: string];

export async function status(run: CommandContext): Promise<void> {
  const findings = await readFindings(run);
  const { readiness, server, topics, limits } = findings;
  const attention = findStatusProblems(findings, Date.now());
  const facts = factsOf(findings).filter(([, text]) => text !== "");
  if (run.format === "json") {
    const events = topics && backlogOf(topics);
    await run.screen.print([
      toTerminalSafeJson({ ...readiness, attention, events, limits, server }),
    ]);
  } else if (run.format === "table") {
    const shown = attention.slice(0, LINES_MAX);
    if (attention.length > shown.length) shown.push(`and ${attention.length - shown.length} more`);
    await run.screen.print([headlineOf(findings, attention.length)], "bold");
    await run.screen.print(shown.map((line) => `  ${escapeTerminalLine(line)}`));
    await run.screen.print(["", ...formatNameValueLines(facts)]);
    await printTightestLimits(run, limits ?? []);
  } else {
    await printList<Fact>(run, {
      pages: [attention.map((line) => ["attention", line]), facts],
      columns: [textColumn("name", ([name]) => name), textColumn("value", ([, text]) => text)],
      empty: "",
    });
  }
  if (!readiness.ready) throw new ServerError("The server is not ready");
}

export function backlogText(topics: readonly TopicResponse[]): string {
  const sums = Object.entries(backlogOf(topics));
  return sums.map(([name, sum]) => `${formatGroupedCount(sum)} ${name}`).join(", ");
}

function backlogOf(topics: readonly TopicResponse[]): Record<string, number> {
  const sumOf = (name: (typeof backlogNames)[number]): number => {
    return topics.reduce((sum, topic) => sum + (topic[name] ?? 0), 0);
  };
  return Object.fromEntries(backlogNames.map((name) => [name, sumOf(name)]));
}

async function readFindings(run: CommandContext): Promise<CollectedServerState> {
  const { session, signal } = run;
  const readinessRequest = { path: "/health/ready", signal, alsoTaken: 503 };
  const readiness = await session.link.json<CollectedServerState["readiness"]>(readinessRequest);
  const ifAvailable = <Part>(part: Promise<Part>): Promise<Part | undefined> => {
    return part.catch((error: unknown) => {
      const code = error instanceof ServerError ? error.status : 0;
      if (code === 403 || code === 429 || (code >= 500 && !readiness.ready)) return undefined;
      throw error;
    });
  };
  // Send one request first, so that a wrong password causes one failed login instead of eight.
  const server = await ifAvailable(run.get<ServerStatus>(apiPath`server`));
  const [topics, groups, schedules, limits, errors, cluster, hooks] = await Promise.all([
    ifAvailable(readTopics(run)),
    ifAvailable(readGroups(run)),
    ifAvailable(readSchedules(run)),
    ifAvailable(readLimits(run)),
    ifAvailable(readDeadLetterErrors(run)),
    ifAvailable(run.get<Pick<CollectedServerState, "nodes">>(apiPath`cluster`)),
    ifAvailable(run.get<Pick<CollectedServerState, "webhooks">>(apiPath`webhooks`)),
  ]);
  const nodes = cluster?.nodes;
  const webhooks = hooks?.webhooks;
  return { readiness, server, nodes, webhooks, topics, groups, schedules, limits, errors };
}

/** Prints the limits with the most rejections, followed by those closest to their maximum. */
async function printTightestLimits(
  run: CommandContext,
  limits: readonly LimitReport[],
): Promise<void> {
  if (limits.length === 0) return;
  const sorted = limits.toSorted(
    (a, b) => b.refused - a.refused || b.used / b.max - a.used / a.max,
  );
  await run.screen.print([""]);
  await new TablePrinter(run, limitColumns).add(sorted.slice(0, LINES_MAX));
}

function headlineOf({ groups }: CollectedServerState, things: number): string {
  if (things > 0)
    return `${countWithNoun(things, "thing")} ${things === 1 ? "needs" : "need"} attention`;
  return groups === undefined ? "The server is ready" : "All is on time";
}

function factsOf({ server, topics, groups, schedules, limits = [] }: CollectedServerState): Fact[] {
  const kinds = Object.entries({ topic: topics, group: groups, schedule: schedules });
  const refusals = limits.reduce((sum, { refused }) => sum + refused, 0);
  const counts = kinds.flatMap(([noun, all]) => (all ? [countWithNoun(all.length, noun)] : []));
  return [
    ...(server === undefined ? [] : serverFacts(server)),
    ["events", formatOptional(topics, backlogText)],
    ["in", counts.join(", ")],
    [
      "limits",
      limits.length === 0
        ? ""
        : `${formatGroupedCount(limits.length)}, with ${countWithNoun(refusals, "refusal")}`,
    ],
  ];
}

function serverFacts(server: ServerStatus): Fact[] {
  const { version, node, uptimeMs, disk, memory, eventLoopDelay, connections } = server;
  const free = formatOptional(disk, ({ freeBytes, totalBytes }) => {
    return `, ${sizeText(freeBytes)} of ${sizeText(totalBytes)} free`;
  });
  const ports = Object.entries(server.addresses).map(([name, address]): Fact => {
    return [
      name,
      address + formatOptional(connections[name], (n) => `, ${countWithNoun(n, "connection")}`),
    ];
  });
  return [
    ["server", `CronosDB ${version}, ${node}, up ${humanDuration(uptimeMs)}`],
    ...ports,
    ["data", server.dataDir + free],
    [
      "backup",
      formatOptional(server.lastBackupAt, (time) => `${humanDuration(Date.now() - time)} ago`),
    ],
    [
      "backup-url",
      formatOptional(server.continuousBackup, ({ url, unsentMs }) => {
        return `${url}, ${unsentMs === 0 ? "up to date" : `${humanDuration(unsentMs)} behind`}`;
      }),
    ],
    ["memory", `${sizeText(memory.residentBytes)} of ${sizeText(memory.totalBytes)}`],
    ["delay", `work has waited up to ${humanDuration(eventLoopDelay.maxMs)} in the last minute`],
    ["settings", tagsText(server.settings)],
  ];
}
