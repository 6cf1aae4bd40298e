/**
 * Implements the `limits` command, which lists limits with their usage, sets them, or removes all
 * limits of a subject.
 */
import { limitNames, limitSubjectKinds } from "../../../engine/limits/limit-names.ts";
import type { LimitName, LimitSubjectKind } from "../../../engine/limits/limit-names.ts";
import type { LimitReport } from "../../../engine/limits/limits.ts";
import type { ParsedArguments } from "../arguments.ts";
import { countColumn, printList, printJsonOrSentence, textColumn } from "../columns.ts";
import { usageError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { keywordByLimitSubjectKind } from "../parameters.ts";
import { formatGroupedCount, sizeText } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import type { Column } from "../table.ts";

const example = "limits set user ann requestsPerSecond 100";

export const limitColumns: readonly Column<LimitReport>[] = [
  textColumn("kind", (row) => wordOf(row.kind)),
  textColumn("name", (row) => row.name),
  textColumn("limit", (row) => row.limit),
  ...(["max", "used"] as const).map((name) => ({
    ...countColumn<LimitReport>(name, (row) => row[name]),
    shown: (row: LimitReport) => amountText(row.limit, row[name]),
  })),
  countColumn("refused", (row) => row.refused),
];

export async function readLimits(run: CommandContext): Promise<readonly LimitReport[]> {
  return (await requestLimits<{ limits: LimitReport[] }>(run, { path: apiPath`limits` })).limits;
}

export async function limits(run: CommandContext, given: ParsedArguments): Promise<void> {
  const change = given.text("change");
  const word = given.text("kind");
  const name = given.text("name");
  const values = limitNames.flatMap((limit) => {
    return given.has(limit) ? [[limit, given.number(limit)] as const] : [];
  });
  if ((change === "set") !== values.length > 0) {
    throw usageError(`Limits and their values go with set, as in: ${example}; none removes one`);
  }
  const own = (await readLimits(run)).filter((each) => {
    return (word ?? wordOf(each.kind)) === wordOf(each.kind) && (name ?? each.name) === each.name;
  });
  if (change === undefined) return printLimits(run, own);
  const kind = Object.entries(keywordByLimitSubjectKind).find(([, each]) => each === word)?.[0];
  if (kind === undefined || name === undefined)
    throw usageError(`Name a subject, as in: ${example}`);
  const path = apiPath`limits/${kind}/${name}`;
  // PUT replaces all limits of the subject, so merge the new values with the existing ones.
  const merged = new Map([...own.map(({ limit, max }) => [limit, max] as const), ...values]);
  const kept = change === "set" ? [...merged].filter(([, max]) => max !== 0) : [];
  if (kept.length === 0) {
    const answer = await requestLimits<{ deleted: boolean }>(run, { method: "DELETE", path });
    const state = answer.deleted ? "has no limits now" : "had no limits";
    return printJsonOrSentence(run, answer, `The ${word} ${name} ${state}`);
  }
  const body = Object.fromEntries(kept);
  const answer = await requestLimits<{ limits: LimitReport[] }>(run, { method: "PUT", path, body });
  return printLimits(run, answer.limits);
}

export function limitRejectionText({ kind, name, limit, max, refused }: LimitReport): string {
  const times = refused === 1 ? "once" : `${formatGroupedCount(refused)} times`;
  const why = `${limit} is ${amountText(limit, max)}`;
  return `The ${limitSubjectKinds[kind]} ${name} was refused ${times}: ${why}`;
}

/** Sends a request without the session's namespace, because limits are server-wide. */
function requestLimits<Body>(
  run: CommandContext,
  request: Parameters<CommandContext["request"]>[0],
): Promise<Body> {
  return run.request({ ...request, query: { namespace: undefined } });
}

function printLimits(run: CommandContext, rows: readonly LimitReport[]): Promise<void> {
  return printList(run, { pages: [rows], columns: limitColumns, empty: "No limits" });
}

function wordOf(kind: LimitSubjectKind): string {
  return keywordByLimitSubjectKind[kind];
}

function amountText(limit: LimitName, amount: number): string {
  return /bytes/i.test(limit) ? sizeText(amount) : formatGroupedCount(amount);
}
