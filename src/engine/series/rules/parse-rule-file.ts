/** Parses and validates a rule file in Prometheus' format. */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { abbreviateValue } from "../../../base/invalid-argument.ts";
import { PERIOD_MS_MAX, PERIOD_MS_MIN } from "../../../models/events/schedules/interval-rule.ts";
import { tryParsePromqlDuration } from "../../../promql/duration.ts";
import type { StoredRule, StoredRuleGroup } from "../state/definition-contents.ts";
import { parseTemplate } from "./parse-template.ts";
import { parseRuleQuery } from "./rule-query.ts";
import { hashOf, sortLabels } from "./rule-rows.ts";
import { checkTextLength, TemplateError } from "./template-values.ts";
import { parseYaml } from "./yaml-field.ts";
import type { YamlField } from "./yaml-field.ts";

const FILE_BYTES_MAX = 512 * 1024;
const NAME_CHARS_MAX = 255;
const INTERVAL_MS_DEFAULT = 60_000;
const alertFields = ["alert", "expr", "for", "keep_firing_for", "labels", "annotations"] as const;
const recordFields = ["record", "expr", "labels"] as const;

export interface RuleFileInput {
  readonly name: string;
  readonly topic: string;
  readonly text: string;
}

type Pace = () => Promise<void> | undefined;

/** Rejects with INVALID_ARGUMENT or TOO_LARGE. */
export async function parseRuleFile(file: RuleFileInput, pace: Pace): Promise<StoredRuleGroup[]> {
  const title = `rule file ${abbreviateValue(file.name)}`;
  const bytes = Buffer.byteLength(file.text);
  if (bytes > FILE_BYTES_MAX) {
    const expected = `expected at most ${FILE_BYTES_MAX}`;
    throw new CronosError("TOO_LARGE", `The ${title} has ${bytes} bytes: ${expected}`);
  }
  const root = await parseYaml(file.text, title, pace);
  if (/^[^\n#:]*\.ya?ml$/.test(file.text)) throw root.unexpected("the file's text, not its path");
  if (root.entries().has("apiVersion"))
    throw root.error("found a Kubernetes resource, expected only the contents of its spec");
  const groups = new Map<string, StoredRuleGroup>();
  for (const item of root.fields(["groups"])("groups").items()) {
    const group = await readGroup(item, file, pace);
    if (groups.has(group.name)) throw item.error(`group "${group.name}" is repeated`);
    groups.set(group.name, group);
    await pace();
  }
  return [...groups.values()];
}

async function readGroup(
  item: YamlField,
  file: RuleFileInput,
  pace: Pace,
): Promise<StoredRuleGroup> {
  const name = readName(item, "name");
  const field = item
    .titled(`group "${name}"`)
    .fields(["name", "interval", "query_offset", "limit", "labels", "rules"]);
  const intervalMs = readDuration(field("interval")) || INTERVAL_MS_DEFAULT;
  if (intervalMs < PERIOD_MS_MIN || intervalMs > PERIOD_MS_MAX)
    throw field("interval").unexpected("a duration from 1s to 366d");
  const limit = field("limit").text();
  if (!/^\d{0,15}$/.test(limit)) throw field("limit").unexpected("an integer of 0 or more");
  const rules: StoredRule[] = [];
  const repeats = new Map<string, number>();
  for (const each of field("rules").items()) {
    const rule = readRule(each, field("labels"));
    const topic = rule.kind === "alert" ? file.topic : undefined;
    if (topic === "") throw each.error(`alert "${rule.name}" needs a topic, but none was given`);
    // As in Prometheus, rules with the same name and labels are matched by their order.
    const key = hashOf([
      file.name,
      topic,
      name,
      rule.name,
      sortLabels(Object.entries(rule.labels)),
    ]);
    repeats.set(key, (repeats.get(key) ?? 0) + 1);
    rules.push({ id: hashOf([key, repeats.get(key)]), ...rule });
    await pace();
  }
  const offsetMs = readDuration(field("query_offset"));
  return { name, intervalMs, offsetMs, limit: Number(limit), rules };
}

function readRule(item: YamlField, groupLabels: YamlField): Omit<StoredRule, "id"> {
  const entries = item.entries();
  if (entries.has("alert") === entries.has("record"))
    throw item.error("expected either the field alert or the field record");
  const kind = entries.has("alert") ? "alert" : "record";
  const name = readName(item, kind);
  const field = item.titled(`rule "${name}"`).fields(kind === "alert" ? alertFields : recordFields);
  if (kind === "record" && /[{}]/.test(name)) throw field(kind).unexpected("a metric name");
  if (field("expr").text().trim() === "") throw field("expr").unexpected("a query");
  return {
    kind,
    name,
    query: readChecked(field("expr"), parseRuleQuery).trim(),
    forMs: readDuration(field("for")),
    keepFiringForMs: readDuration(field("keep_firing_for")),
    labels: { ...readTexts(groupLabels, kind), ...readTexts(field("labels"), kind) },
    annotations: readTexts(field("annotations"), kind),
  };
}

function readName(item: YamlField, key: string): string {
  const field = item.entries().get(key);
  if (field === undefined) throw item.error(`expected the field ${key}`);
  const name = field.text();
  if (name !== "" && name.length <= NAME_CHARS_MAX) return name;
  throw field.unexpected(`1 to ${NAME_CHARS_MAX} characters`);
}

function readDuration(field: YamlField): number {
  const text = field.text();
  if (field.isMissing) return 0;
  const ms = tryParsePromqlDuration(text);
  if (ms === undefined) throw field.unexpected("a duration such as 30s or 1h30m");
  return ms;
}

/** Reads labels or annotations, which are templates in an alert rule. */
function readTexts(mapping: YamlField, kind: StoredRule["kind"]): Record<string, string> {
  const check = (text: string): void => {
    checkTextLength(text.length);
    if (kind === "alert") parseTemplate(text);
  };
  const entries = Array.from(mapping.entries(), ([name, field]) => {
    if (name === "" || name === "__name__") throw field.error(`"${name}" is not allowed as a name`);
    return [name, readChecked(field, check)] as const;
  });
  return Object.fromEntries(entries);
}

function readChecked(field: YamlField, check: (text: string) => unknown): string {
  const text = field.text();
  try {
    check(text);
  } catch (error) {
    if (error instanceof TemplateError || isCronosError(error)) throw field.error(error.message);
    throw error;
  }
  return text;
}
