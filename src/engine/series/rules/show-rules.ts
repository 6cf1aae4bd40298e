/** Builds the results of SHOW RULES and SHOW ALERTS from the durable rows. */
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import type { Shard } from "../../../shard/shard.ts";
import { createResultTable } from "../results/query-result.ts";
import type { ResultCell, ResultSeries } from "../results/query-result.ts";
import type { StoredRuleFile } from "../state/definition-contents.ts";
import { keysOfRule, readRuleRow, rulePrefix } from "./rule-rows.ts";
import type { RuleRunner } from "./rule-runner.ts";
import type { ActiveAlert, RuleInfo } from "./rules-api.ts";

const CHUNK_ROWS = 100;

export interface RuleListing {
  readonly files: readonly NamedCatalogObject<StoredRuleFile>[];
  readonly shard: Shard;
  readonly runner: RuleRunner;
  pace(): Promise<void> | undefined;
}

type Row<Of> = Record<keyof Of, ResultCell>;
type ListedRule = ReturnType<typeof rulesOf>[number];

export function showRules(listing: RuleListing): AsyncGenerator<ResultSeries> {
  return inChunks(ruleRows(listing));
}

export function showAlerts(listing: RuleListing): AsyncGenerator<ResultSeries> {
  return inChunks(alertRows(listing, rulesOf(listing)));
}

function rulesOf({ files, runner }: RuleListing) {
  return files.flatMap((file) =>
    file.content.groups.flatMap((group) => {
      const outcomes = runner.outcomesOf(file, group);
      return group.rules.map((rule) => ({ file, group, rule, outcome: outcomes?.get(rule.id) }));
    }),
  );
}

async function* ruleRows(listing: RuleListing): AsyncGenerator<Row<RuleInfo>> {
  for (const listed of rulesOf(listing)) {
    const { file, group, rule, outcome } = listed;
    const counts = { firing: 0, pending: 0 };
    for await (const { state } of alertRows(listing, [listed]))
      counts[state === "firing" ? "firing" : "pending"]++;
    yield {
      name: rule.name,
      state: counts.firing > 0 ? "firing" : counts.pending > 0 ? "pending" : "inactive",
      ...counts,
      error: outcome?.error ?? null,
      kind: rule.kind,
      file: file.name,
      group: group.name,
      topic: rule.kind === "alert" ? file.content.topic : null,
      query: rule.query,
      intervalMs: group.intervalMs,
      forMs: rule.forMs,
      keepFiringForMs: rule.keepFiringForMs,
      limit: group.limit,
      labels: JSON.stringify(rule.labels),
      annotations: JSON.stringify(rule.annotations),
      evaluatedAt: outcome?.evaluatedAt ?? null,
      evaluationMs: outcome?.evaluationMs ?? null,
      id: rule.id,
    };
  }
}

async function* alertRows(
  { shard, pace }: RuleListing,
  rules: readonly ListedRule[],
): AsyncGenerator<Row<ActiveAlert>> {
  for (const { file, rule, outcome } of rules) {
    await pace();
    if (rule.kind !== "alert") continue;
    for (const key of keysOfRule(() => shard.durable, rulePrefix(file.databaseId, rule.id))) {
      await pace();
      const { labels = [], alert } = readRuleRow(shard.durable, key) ?? {};
      if (alert === undefined) continue;
      yield {
        rule: rule.name,
        state: alert.firedAt === undefined ? "pending" : "firing",
        value: String(outcome?.values?.get(key) ?? alert.value),
        labels: JSON.stringify(Object.fromEntries(labels)),
        annotations: JSON.stringify(alert.annotations),
        activeAt: alert.activeAt,
        firedAt: alert.firedAt ?? null,
        alertId: alert.id,
        ruleId: rule.id,
      };
    }
  }
}

async function* inChunks(
  source: AsyncIterable<Record<string, ResultCell>>,
): AsyncGenerator<ResultSeries> {
  let columns: string[] | undefined;
  const rows: ResultCell[][] = [];
  for await (const row of source) {
    columns ??= Object.keys(row);
    if (rows.length === CHUNK_ROWS)
      yield { ...createResultTable(columns, rows.splice(0)), isPartial: true };
    rows.push(Object.values(row));
  }
  if (columns !== undefined) yield createResultTable(columns, rows);
}
