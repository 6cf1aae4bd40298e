import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { projectRoot } from "../../../../tools/source-tree.ts";
import { parseRuleFile } from "./parse-rule-file.ts";

const parse = (text: string, topic = "t") =>
  parseRuleFile({ name: "f.yml", topic, text }, () => undefined);
const withRule = (...lines: string[]) =>
  ["groups:\n- name: g\n  rules:\n  - alert: A", ...lines].join("\n    ");

test("parseRuleFile() reads the project's own alerts", async () => {
  assert.ok((await parse(readFileSync(`${projectRoot}/deploy/alerts.yaml`, "utf8"))).length > 0);
});

test("parseRuleFile() resolves aliases and group labels, and keeps the spelling of numbers", async () => {
  const [group] = await parse(`groups:
  - name: g
    labels: { a: group, b: group }
    rules:
    - &first { alert: A, expr: 1, for: 0m, labels: { a: 1.0 }, annotations: }
    - { <<: *first, for: 1h30m }`);
  const [first, second] = group?.rules ?? [];
  assert.deepEqual([second?.labels, second?.forMs], [{ a: "1.0", b: "group" }, 5_400_000]);
  assert.notEqual(first?.id, second?.id);
});

test("parseRuleFile() names the position, the rule and the field of a mistake", async () => {
  await assert.rejects(parse(withRule("expr: up", "for: soon")), {
    message:
      'Invalid rule file "f.yml" at line 6, column 10: group "g", rule "A", for: ' +
      'found "soon", expected a duration such as 30s or 1h30m',
  });
  for (const [text, message] of [
    [withRule(), /line 4.*expr: found nothing/],
    [withRule("expr: rate(up)"), /line 5, column 11.*"A", expr: /],
    [withRule("expr: up[5m]"), /expected an instant vector/],
    [withRule("expr: SELECT FROM"), /line 5.*expr: .*found FROM/],
    [withRule("expr: SELECT v INTO b FROM a"), /without INTO/],
    [withRule("expr: SELECT v FROM a; DROP DATABASE d"), /one SELECT/],
    [withRule("expr: SELECT v FROM (SELECT v FROM other..a)"), /found database other/],
    [withRule("expr: up", "label: {}"), /did you mean labels/],
    [withRule("expr: up", "expr: up"), /line 6.*repeated/],
    [withRule("expr: up", "record: r"), /either/],
    [withRule("expr: up", "annotations: { s: '{{ $x }}' }"), /annotations, s: undefined variable/],
    ["groups: [{name: g}, {name: g}]", /"g" is repeated/],
    ["groups: [{name: g, interval: 1ms}]", /from 1s to 366d/],
    ["groups: [{name: g, limit: -1}]", /limit: found "-1"/],
    ["./rules.yml", /not its path/],
    ["apiVersion: v1\nspec: {}", /Kubernetes/],
    ["groups: [", /line 1/],
    ["groups: *none", /unknown anchor/],
    ["groups:\n---\ngroups:", /one YAML document/],
    ["&a { <<: *a }", /nested too deeply/],
    ["[".repeat(10_000), /nested too deeply/],
  ] as const)
    await assert.rejects(parse(text), { code: "INVALID_ARGUMENT", message }, text);
  await assert.rejects(parse(withRule("expr: up"), ""), /needs a topic/);
  await assert.rejects(parse("#".repeat(600_000)), { code: "TOO_LARGE" });
});
