/**
 * Evaluates a rule once. Each series that an alert rule returns has these states:
 *
 *   no row ──returned──▶ pending ──returned for `for`──▶ firing      publishes "firing"
 *      ▲◀────missing───────┘                               │
 *      └──────────missing for `keep_firing_for`────────────┘         publishes "resolved"
 *
 * Nothing changes unless the whole result is valid, so a failure never resolves an alert.
 */
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { abbreviateValue } from "../../../base/invalid-argument.ts";
import type { Key } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { StoredRule, StoredRuleGroup } from "../state/definition-contents.ts";
import { expandTemplate } from "./expand-template.ts";
import type { TemplateContext } from "./expand-template.ts";
import { parseTemplate } from "./parse-template.ts";
import type { Template } from "./parse-template.ts";
import { RuleChangeWriter } from "./rule-change-writer.ts";
import type { RuleWriterDependencies, RuleWriteTarget } from "./rule-change-writer.ts";
import type { RuleSample } from "./rule-query.ts";
import { hashOf, keysOfRule, readRuleRow, rulePrefix, sortLabels } from "./rule-rows.ts";
import type { RuleSeriesRow } from "./rule-rows.ts";
import { TemplateError } from "./template-values.ts";

const RULE_SERIES_MAX = { alert: 10_000, record: 100_000 } as const;
/** The maximum length of a series' labels, and of its annotations. */
const SERIES_CHARS_MAX = 32_768;
/** The maximum length of the labels of a whole result, which is held in memory. */
const RESULT_CHARS_MAX = 32 * 1024 * 1024;

export interface RuleEvaluationRequest extends RuleWriteTarget, TemplateContext {
  readonly database: string;
  readonly topic: string;
  readonly group: StoredRuleGroup;
  readonly rule: StoredRule;
  query(text: string, seriesMax?: number): Promise<readonly RuleSample[]>;
}

interface ReturnedSeries {
  readonly sample: RuleSample;
  /** The labels of the sample, combined with those of the rule. */
  readonly labels: Labels;
}

export class RuleEvaluation {
  readonly #deps: RuleWriterDependencies;
  readonly #request: RuleEvaluationRequest;
  readonly #prefix: Key;
  readonly #templates = new Map<string, Template>();

  constructor(deps: RuleWriterDependencies, request: RuleEvaluationRequest) {
    this.#deps = deps;
    this.#request = request;
    this.#prefix = rulePrefix(request.databaseId, request.rule.id);
  }

  /** Resolves with the values of the alerts, by row key, when all changes are durable. */
  async run(): Promise<Map<Key, number>> {
    const { rule, group, time, pace } = this.#request;
    const { shard } = this.#deps;
    const returned = await this.#query();
    const writer = new RuleChangeWriter(this.#deps, {
      ...this.#request,
      time: rule.kind === "record" ? time - group.offsetMs : time,
    });
    let count = returned.size;
    for (const key of keysOfRule(() => shard.tip, this.#prefix)) {
      await pace();
      if (returned.has(key)) continue;
      const before = readRuleRow(shard.tip, key);
      const after = before && this.#afterMissing(before);
      if (after !== undefined) count++;
      await writer.add({ key, before, after });
    }
    // Resolutions commit separately, because a quota may refuse the new alerts.
    await writer.flush();
    if (count > RULE_SERIES_MAX[rule.kind]) {
      const expected = `expected at most ${RULE_SERIES_MAX[rule.kind]}`;
      throw new CronosError("TOO_LARGE", `Rule has ${count} alerts: ${expected}`);
    }
    const values = new Map<Key, number>();
    for (const [key, series] of returned) {
      await pace();
      const before = readRuleRow(shard.tip, key);
      const { value } = series.sample;
      if (rule.kind === "record") {
        await writer.add({ key, before, after: before ?? { labels: series.labels }, value });
      } else {
        await writer.add({ key, before, after: await this.#afterReturned(before, series) });
        values.set(key, value);
      }
    }
    await writer.flush();
    if (writer.rejection !== undefined) throw new CronosError("INVALID_ARGUMENT", writer.rejection);
    return values;
  }

  async #query(): Promise<Map<Key, ReturnedSeries>> {
    const { rule, group, query, pace } = this.#request;
    const seriesMax = Math.min(group.limit || Infinity, RULE_SERIES_MAX[rule.kind]);
    const returned = new Map<Key, ReturnedSeries>();
    let total = 0;
    for (const sample of await query(rule.query, seriesMax)) {
      await pace();
      const labels = await this.#labelsOf(sample);
      const chars = labels.reduce((sum, [name, text]) => sum + name.length + text.length, 0);
      if (chars > SERIES_CHARS_MAX || (total += chars) > RESULT_CHARS_MAX) {
        const expected = `${SERIES_CHARS_MAX} characters for a series, and ${RESULT_CHARS_MAX} in all`;
        throw new CronosError("TOO_LARGE", `Labels are too long: expected at most ${expected}`);
      }
      const key = this.#prefix + hashOf(labels);
      if (returned.has(key)) {
        const shown = abbreviateValue(Object.fromEntries(labels));
        throw new CronosError("INVALID_ARGUMENT", `Several series have the same labels ${shown}`);
      }
      returned.set(key, { sample, labels });
    }
    return returned;
  }

  async #labelsOf(sample: RuleSample): Promise<Labels> {
    const { kind, name, labels } = this.#request.rule;
    const added = Object.entries(labels);
    if (kind === "record") return sortLabels([...sample.labels, ...added, ["__name__", name]]);
    for (const label of added) label[1] = await this.#expand(label[1], sample);
    return sortLabels([...sample.labels, ...added, ["__name__", ""], ["alertname", name]]);
  }

  #afterMissing(row: RuleSeriesRow): RuleSeriesRow | undefined {
    const { rule, time } = this.#request;
    const { alert } = row;
    if (alert?.firedAt === undefined || rule.keepFiringForMs === 0) return undefined;
    if (alert.missingSince === undefined)
      return { ...row, alert: { ...alert, missingSince: time } };
    return time - alert.missingSince < rule.keepFiringForMs ? row : undefined;
  }

  async #afterReturned(
    row: RuleSeriesRow | undefined,
    { sample, labels }: ReturnedSeries,
  ): Promise<RuleSeriesRow | undefined> {
    const { rule, time, topic, database } = this.#request;
    const known = row?.alert;
    if (known?.missingSince !== undefined)
      return { labels, alert: { ...known, missingSince: undefined } };
    if (known?.firedAt !== undefined) return row;
    // The stored time is in the future if the clock was set back.
    const activeAt = Math.min(known?.activeAt ?? time, time);
    const firedAt = time - activeAt >= rule.forMs ? time : undefined;
    if (known?.activeAt === activeAt && firedAt === undefined) return row;
    const id = known?.id ?? hashOf([this.#prefix, labels, time, this.#deps.shard.nextIndex]);
    const annotations = await this.#annotationsOf(sample);
    const state = { value: String(sample.value), activeAt, firedAt };
    return { labels, alert: { id, topic, database, rule: rule.name, annotations, ...state } };
  }

  /** A failed annotation must not keep its alert from firing. */
  async #annotationsOf(sample: RuleSample): Promise<Record<string, string>> {
    const annotations: [string, string][] = [];
    let room = SERIES_CHARS_MAX;
    for (const [name, template] of Object.entries(this.#request.rule.annotations)) {
      if ((room -= name.length) <= 0) break;
      const text = await this.#expand(template, sample).catch((error: unknown) =>
        describeFailure(toCronosError(error)),
      );
      annotations.push([name, text.slice(0, room).toWellFormed()]);
      room -= text.length;
    }
    return Object.fromEntries(annotations);
  }

  /** Rejects if a query fails, because a label with that error would be another alert. */
  async #expand(text: string, sample: RuleSample): Promise<string> {
    try {
      const template = getOrCreate(this.#templates, text, () => parseTemplate(text));
      return await expandTemplate(template, sample, this.#request);
    } catch (error) {
      if (error instanceof TemplateError) return describeFailure(error);
      throw error;
    }
  }
}

function describeFailure({ message }: Error): string {
  return `<error expanding template: ${message}>`;
}
