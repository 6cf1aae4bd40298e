/**
 * The state of rules: one row for each series that a rule currently returns.
 *
 *   key    "Sc", 6, database id u32, rule id, fingerprint of the labels
 *   value  JSON: RuleSeriesRow
 *
 * A row has all that is needed to end its series, because it can outlive its rule and database.
 */
import { createHash } from "node:crypto";
import { encodeKeyU32, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import {
  decodeJsonBytes,
  prefixUpperBound,
  ruleSeriesPrefix,
} from "../../../models/series/catalog/catalog-rows.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { ReadView } from "../../../store/base-tree.ts";

const HASH_CHARS = 20;
const RULE_PREFIX_LENGTH = ruleSeriesPrefix.length + 4 + HASH_CHARS;
const PAGE_ROWS = 100;

export interface RuleSeriesRow {
  readonly labels: Labels;
  /** Absent for a series of a recording rule. */
  readonly alert?: StoredAlert;
}

export interface StoredAlert {
  readonly id: string;
  readonly topic: string;
  readonly database: string;
  readonly rule: string;
  readonly annotations: Readonly<Record<string, string>>;
  /** The value as text, because JSON has no NaN and Infinity. */
  readonly value: string;
  readonly activeAt: number;
  /** Absent while the alert is pending. */
  readonly firedAt?: number | undefined;
  /** The time since which the alert has fired only because of keep_firing_for. */
  readonly missingSince?: number | undefined;
}

export function hashOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, HASH_CHARS);
}

/** Of labels with the same name the last one counts, and an empty value removes the label. */
export function sortLabels(labels: Labels): Labels {
  return [...new Map(labels)]
    .filter(([, value]) => value !== "")
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

export function rulePrefix(databaseId: number, ruleId: string): Key {
  return ruleSeriesPrefix + encodeKeyU32(databaseId) + ruleId;
}

export function databaseIdOfRule(prefix: Key): number {
  return readKeyU32(prefix, ruleSeriesPrefix.length);
}

export function readRuleRow(view: ReadView, key: Key): RuleSeriesRow | undefined {
  const value = view.get(key);
  return value && decodeJsonBytes<RuleSeriesRow>(value);
}

/** Yields the row keys of a rule. The caller may pause, because each page uses a new view. */
export function* keysOfRule(view: () => ReadView, prefix: Key): Generator<Key> {
  for (let from = prefix; ;) {
    const rows = view().range(from, prefixUpperBound(prefix), { limit: PAGE_ROWS });
    const keys = Array.from(rows, ([key]) => key);
    yield* keys;
    if (keys.length < PAGE_ROWS) return;
    from = `${keys.at(-1)}\0`;
  }
}

/** Yields the prefix of each rule that has rows. The caller may pause. */
export function* storedRulePrefixes(view: () => ReadView): Generator<Key> {
  for (let from = ruleSeriesPrefix; ;) {
    const [row] = view().range(from, prefixUpperBound(ruleSeriesPrefix), { limit: 1 });
    if (row === undefined) return;
    const prefix = row[0].slice(0, RULE_PREFIX_LENGTH);
    yield prefix;
    from = prefixUpperBound(prefix);
  }
}
