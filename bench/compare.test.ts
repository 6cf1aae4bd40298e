import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import type { ServerName } from "../test/support/real-server.ts";
import {
  compareQueues,
  formatComparison,
  comparisonWorkloads,
  parseSystemList,
} from "./compare.ts";
import type { System } from "./compare.ts";

/** Each case lists the systems, the server that they need and the number of settings to try. */
const comparisons: readonly (readonly [ServerName, readonly System[], number])[] = [
  ["redis-server", ["cronosdb", "always"], 2],
  ["beanstalkd", ["beanstalkd"], 1],
];

for (const [server, names, tries] of comparisons) {
  test(`compare() loses nothing on ${names.join(" and ")}`, async (t) => {
    if (requireServer(t, server) === undefined) return;
    const result = await compareQueues(names, { runs: 1, scale: 0.01, tries });
    for (const [load, systems] of Object.entries(result.figures)) {
      assert.deepEqual(Object.keys(systems), names);
      for (const [system, figures] of Object.entries(systems)) {
        const { published, acked, wrong } = figures;
        assert.equal(wrong, 0, `${load} on ${system}`);
        assert.equal(acked, load === "publish" ? 0 : published, `${load} on ${system}`);
      }
    }
  });
}

test("formatComparison() has a row per metric, with ratios against equally durable systems", () => {
  const figures = {
    cronosdb: { publishedPerSecond: 60_000, lagP50Ms: 4 },
    always: { publishedPerSecond: 12_000, lagP50Ms: 50 },
    everysec: { publishedPerSecond: 30_000, lagP50Ms: 10 },
    beanstalkd: { publishedPerSecond: 5_000, lagP50Ms: 2 },
  };
  const text = formatComparison({
    systems: ["cronosdb", "always", "everysec", "beanstalkd"],
    runs: 1,
    scale: 1,
    loads: comparisonWorkloads(1),
    tunings: {},
    figures: { publish: figures, drain: figures, steady: figures, full: figures },
  });
  const lines = text.split("\n");
  assert.deepEqual(lines.slice(0, 3).concat(lines[5] ?? ""), [
    "|  | CronosDB | BullMQ, AOF always | BullMQ, AOF everysec | beanstalkd | ahead of BullMQ | " +
      "ahead of beanstalkd |",
    "| --- | --- | --- | --- | --- | --- | --- |",
    "| published/s | 60,000 | 12,000 | 30,000 | 5,000 | 5 × | 12 × |",
    "| lag at 2,000/s, p50 ms | 4 | 50 | 10 | 2 | 12.5 × | 0.5 × |",
  ]);
  assert.match(text, /whole seconds from the put/);
});

test("parseSystemList() reports unknown systems and missing servers", () => {
  assert.deepEqual(parseSystemList("cronosdb"), ["cronosdb"]);
  assert.match(String(parseSystemList("cronosdb,beanstalk")), /^No system beanstalk: it is one of/);
  const path = process.env["PATH"];
  process.env["PATH"] = "";
  const text = String(parseSystemList("cronosdb,beanstalkd"));
  process.env["PATH"] = path;
  assert.match(text, /^beanstalkd is not installed \(tools\/install-servers installs it\)/);
});
