import assert from "node:assert/strict";
import { test } from "node:test";
import { readTracingSettings } from "./tracing-settings.ts";

/** Parses variables written as "A=1 B=2", without their OTEL_ prefix. */
function settingsOf(text: string) {
  const pairs = text.split(" ").map((pair) => /^(.*?)=(.*)$/.exec(`OTEL_${pair}`)?.slice(1) ?? []);
  return readTracingSettings(Object.fromEntries(pairs));
}

const endpoint = "EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1";

for (const text of [
  "SERVICE_NAME=a TRACES_SAMPLER=unknown",
  "TRACES_EXPORTER= EXPORTER_OTLP_ENDPOINT=",
  "EXPORTER_OTLP_METRICS_ENDPOINT=http://127.0.0.1:1",
  `${endpoint} TRACES_EXPORTER=none`,
  `${endpoint} TRACES_EXPORTER=unknown SDK_DISABLED=TRUE`,
]) {
  test(`readTracingSettings() is off with ${text}`, () =>
    assert.equal(settingsOf(text), undefined));
}

for (const [text, expected] of [
  [endpoint, ["http/protobuf", false, 1, true]],
  ["TRACES_EXPORTER=console SDK_DISABLED=false", [undefined, true, 1, true]],
  ["TRACES_EXPORTER=OTLP,console EXPORTER_OTLP_PROTOCOL=http/json", ["http/json", true, 1, true]],
  [
    "EXPORTER_OTLP_TRACES_ENDPOINT=127.0.0.1:1 EXPORTER_OTLP_TRACES_PROTOCOL=grpc " +
      "EXPORTER_OTLP_PROTOCOL=http/json",
    ["grpc", false, 1, true],
  ],
  [`${endpoint} TRACES_SAMPLER=parentbased_always_off`, ["http/protobuf", false, 0, true]],
  [`${endpoint} TRACES_SAMPLER=always_on TRACES_SAMPLER_ARG=x`, ["http/protobuf", false, 1, false]],
  [
    `${endpoint} TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=0.25`,
    ["http/protobuf", false, 0.25, false],
  ],
] as const) {
  test(`readTracingSettings() reads ${text}`, () => {
    const { otlp, hasConsole, ratio, isParentBased } = settingsOf(text) ?? assert.fail("Off");
    assert.deepEqual([otlp, hasConsole, ratio, isParentBased], expected);
  });
}

for (const [text, message] of [
  ["TRACES_EXPORTER=otlp,zipkin", /EXPORTER "zipkin": expected one of otlp, console, none$/],
  [`${endpoint} EXPORTER_OTLP_PROTOCOL=http`, /PROTOCOL "http": expected one of http\/protobuf, /],
  ["EXPORTER_OTLP_ENDPOINT=collector:4318", /ENDPOINT "collector:4318": expected a URL that /],
  ["EXPORTER_OTLP_ENDPOINT=ftp://ann:secret@a", /"ftp:\/\/ann:\[REDACTED\]@a"/],
  [`${endpoint} TRACES_SAMPLER=xray`, /SAMPLER "xray": expected one of parentbased_always_on, /],
  [`${endpoint} TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=5%`, /"5%": expected a number /],
  [`${endpoint} BSP_MAX_QUEUE_SIZE=0`, /QUEUE_SIZE "0": expected a whole number from 1 to /],
] as const) {
  test(`readTracingSettings() refuses ${text}`, () =>
    assert.throws(() => settingsOf(text), message));
}
