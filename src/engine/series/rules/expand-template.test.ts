import assert from "node:assert/strict";
import { test } from "node:test";
import { expandTemplate } from "./expand-template.ts";
import { parseTemplate } from "./parse-template.ts";

const sample = { labels: Object.entries({ host: "a.example:80", job: "web" }), value: 1234567.5 };
const other = { labels: Object.entries({ job: "db" }), value: 2 };
const context = { query: async () => [sample, other], pace: () => undefined };
const expand = async (text: string) => expandTemplate(parseTemplate(text), sample, context);

test("expandTemplate() formats as Prometheus does", async () => {
  for (const [template, expected] of Object.entries({
    "{{ $labels }} {{$value}}": "map[host:a.example:80 job:web] 1.2345675e+06",
    '{{ .Labels.job }}{{ $labels.constructor }} {{ index $labels "job" | title }}': "web Web",
    '{{ $value | printf "%.2f" }} {{ printf "%05.1f%% %-3s|" -2 `}}` }}': "1234567.50 -02.0% }} |",
    "{{ humanize .Value }} {{ humanize 0.12 }} {{ humanize1024 1048576 }}": "1.235M 120m 1Mi",
    "{{ humanizeDuration 3601 }} {{ humanizeDuration .1 }}": "1h 0m 1s 100ms",
    '{{ humanizePercentage 0.1234567 }} {{ humanize "+Inf" }}': "12.35% +Inf",
    "{{ humanizeTimestamp 1435065584.12 }}": "2015-06-23 13:19:44.12 +0000 UTC",
    "{{ stripPort $labels.host }} {{ stripDomain $labels.host }}": "a.example a:80",
    '{{ reReplaceAll "(.*):.*" "<$1>" $labels.host }} {{ match "^w" "web" }}': "<a.example> true",
    "a {{- /* b */ -}} c": "ac",
    '{{ if lt $value 1.0 }}a{{ else if eq $labels.job "web" }}b{{ else }}c{{ end }}': "b",
    "{{ $x := 1 }}{{ with $labels.job }}{{ $x = . }}{{ end }}{{ $x }}": "web",
    "{{ range $name, $text := $labels }}{{ $name }} {{ end }}": "host job ",
    '{{ range query "up" | sortByLabel "job" }}{{ .Labels.job }} {{ end }}': "db web ",
    '{{ (query "up" | first).Labels.job }}': "web",
  }))
    assert.equal(await expand(template), expected, template);
});

test("invalid and excessive templates are errors", async () => {
  for (const [template, message] of [
    ["{{ $label.a }}", /undefined variable \$label/],
    ["{{ if 1 }}", /missing \{\{ end/],
    ["{{ $value", /found the end, expected \}\}/],
    ['{{ define "a" }}', /"define" is not supported/],
    ["{{ humanize $labels.job }}", /"web" is not a number/],
    [`{{ ${"(".repeat(5000)}`, /levels of nesting/],
    ["{{ range $labels }}".repeat(30) + "{{ end }}".repeat(30), /steps/],
    [`{{ $x := "a" }}${"{{ $x = print $x $x }}".repeat(40)}`, /longer than/],
  ] as const)
    await assert.rejects(expand(template), message);
});
