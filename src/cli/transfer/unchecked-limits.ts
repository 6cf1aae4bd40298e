/**
 * Adds a note to a dry run's summary that lists the server limits that the dry run does not check.
 */
import { isCronosError } from "../../base/errors.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { ServerConnectionOptions } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/** The target of an import. Without a name, it may be any namespace or database. */
export interface QuotaSubject {
  readonly data: keyof typeof quotas;
  readonly name?: string | undefined;
}

/**
 * The quotas that can reject each kind of data. Rate limits are omitted because they only slow an
 * import down.
 */
const quotas = {
  documents: { kind: "namespaces", limits: ["storageBytes"] },
  keys: { kind: "namespaces", limits: ["storageBytes"] },
  events: { kind: "namespaces", limits: ["storageBytes", "pendingEvents"] },
  points: { kind: "databases", limits: ["storageBytes", "series"] },
};

interface Limit {
  readonly kind: string;
  readonly name: string;
  readonly limit: string;
  readonly max: number;
  readonly used: number;
}

interface ServerInfo {
  readonly settings?: Readonly<Record<string, unknown>>;
}

export function reportRulesSkippedByDryRun(
  tally: TransferProgressTracker,
  rules: readonly string[],
): void {
  if (rules.length === 0) return;
  tally.note(`Not checked by a dry run, and may refuse data: ${rules.join(", ")}`);
}

export async function reportLimitsSkippedByDryRun(
  connectionOptions: ServerConnectionOptions,
  scope: QuotaSubject,
  tally: TransferProgressTracker,
): Promise<void> {
  const link = new TransferHttpClient(connectionOptions);
  const found = await fetchOptionalJson<{ readonly limits?: readonly Limit[] }>(
    link,
    "/api/v1/limits",
  );
  const applying = (found?.limits ?? []).filter((limit) => applies(limit, scope));
  const named = applying.map(({ kind, name, limit, max, used }) => {
    return `the quota ${limit} of ${kind.slice(0, -1)} ${name} (${used} of ${max} used)`;
  });
  reportRulesSkippedByDryRun(tally, [
    ...named,
    ...(scope.data === "points" ? await seriesLimits(link) : []),
  ]);
}

/**
 * Returns the configured series limits. The server lists only explicit settings, and 0 means no
 * limit.
 */
async function seriesLimits(link: TransferHttpClient): Promise<string[]> {
  const { settings = {} } = (await fetchOptionalJson<ServerInfo>(link, "/api/v1/server")) ?? {};
  return ["max-series-per-database", "max-values-per-tag"]
    .filter((name) => Number(settings[name]) > 0)
    .map((name) => `--${name} ${String(settings[name])}`);
}

function applies({ kind, name, limit }: Limit, scope: QuotaSubject): boolean {
  if (kind !== quotas[scope.data].kind || !quotas[scope.data].limits.includes(limit)) return false;
  if (scope.name === undefined || scope.name === name) return true;
  // A namespace's quotas also cover its child namespaces.
  return kind === "namespaces" && scope.name.startsWith(`${name}.`);
}

/** Fetches JSON. Returns undefined if the server is unreachable or denies access. */
async function fetchOptionalJson<Answer>(
  link: TransferHttpClient,
  path: string,
): Promise<Answer | undefined> {
  try {
    return JSON.parse(await link.text(path)) as Answer;
  } catch (error) {
    if (isCronosError(error) || error instanceof SyntaxError) return undefined;
    throw error;
  }
}
