import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { bytesOf, escapeBytes, hexDump, unescapeBytes } from "./bytes.ts";
import {
  formatApproximate,
  formatCount,
  formatDuration,
  formatChartValue,
  formatRate,
  scaleLabels,
  formatBytes,
} from "./numbers.ts";
import { formatFilterLine, parseFilterLine, parseTags } from "./filter-line.ts";
import { indentJson, splitJsonMembers, buildJsonObject } from "./json-text.ts";
import { linearAxis, logAxis, axisPosition, ticksOf } from "./time-scale.ts";
import {
  formatRelativeTime,
  formatShortTime,
  nextClockChange,
  formatUtcOffset,
  tickLabel,
} from "./times.ts";
import { formatExactDuration, parseDuration, parseTime } from "./parse-time.ts";
import { seeds } from "../../test/support/torture.ts";

const now = Date.UTC(2030, 0, 9, 12);
const HOUR = 3_600_000;

/** Calls `check` with random text generators. A failure reports its seed. */
function fuzz(
  parts: readonly string[],
  check: (text: () => string, random: SeededRandom) => void,
): void {
  for (const seed of seeds(2000)) {
    const random = new SeededRandom(seed);
    const text = () =>
      Array.from({ length: 1 + random.below(6) }, () => parts[random.below(parts.length)]).join("");
    assert.doesNotThrow(() => check(text, random), `seed ${seed}`);
  }
}

test("numbers are formatted compactly", () => {
  assert.deepEqual([0, 999, 1_234_567].map(formatCount), ["0", "999", "1\u202F234\u202F567"]);
  assert.deepEqual([0.034, 1.44, 9.99, 212.4].map(formatApproximate), [
    "0.034",
    "1.4",
    "10",
    "212",
  ]);
  assert.deepEqual([0, 1536, 96 * 2 ** 30].map(formatBytes), ["0 B", "1.5 KB", "96 GB"]);
  const durations = [4.2, 400, 31_000, 173_000, 14 * 60_000 + 5, 25 * HOUR].map(formatDuration);
  assert.deepEqual(durations, ["4.2 ms", "0.4 s", "31 s", "2 min 53 s", "14 min", "1 d 1 h"]);
});

test("a rate has the shortest unit with at least one event", () => {
  const rates = [0, 12.4, 1 / 60, 5 / 3600, 0.5 / 86_400].map(formatRate);
  assert.deepEqual(rates, ["0/s", "12/s", "1/min", "5/h", "0.5/d"]);
});

test("a value of a chart has no rounding noise, and all digits before the point", () => {
  const values = [52.720000000000006, 0.1 + 0.2, -0, -1234.5678, 123_456_789.4, 1.5e-9, 2 ** 70];
  assert.deepEqual(
    values.map((each) => formatChartValue(each).replaceAll("\u202F", " ")),
    ["52.72", "0.3", "0", "-1 234.57", "123 456 789", "1.5e-9", "1.18059e+21"],
  );
});

test("axis labels are short and distinct", () => {
  const cases = [
    [[0.1, 0.2, 0.1 + 0.2], "0.1 0.2 0.3"],
    [[1000.1, 1000.2], "1000.1 1000.2"],
    [[-25_000, 1e-12, 25_000], "-25k 0 25k"],
    [[5_000_000, 5_000_025], "5000000 5000025"],
    [[0, 2.5e-6], "0 2.5e-6"],
    [[1e20, 2e20], "1e+20 2e+20"],
    [[0], "0"],
  ] as const;
  for (const [values, labels] of cases) assert.equal(scaleLabels(values).join(" "), labels);
});

test("the precision of a tick label matches the tick spacing", () => {
  const noon = Date.UTC(2030, 0, 9, 12);
  assert.deepEqual(
    [100, 5000, HOUR, 48 * HOUR, 2160 * HOUR].map((step) => tickLabel(noon, step, "UTC")),
    ["12:00:00.000", "12:00:00", "12:00", "9 Jan", "Jan 2030"],
  );
  assert.equal(tickLabel(noon + 12 * HOUR, HOUR, "UTC"), "10 Jan");
});

test("a time has as much of its date as is needed, in its zone", () => {
  const times = [1, 12, -24, 24 * 9, 24 * 400].map((hours) =>
    formatShortTime(now + hours * HOUR, now, "Europe/Berlin"),
  );
  assert.deepEqual(times, [
    "14:00:00",
    "Thu 01:00",
    "8 Jan 13:00",
    "18 Jan 13:00",
    "13 Feb 2031 13:00:00",
  ]);
  assert.deepEqual(
    [-5000, 200, 18 * 60_000].map((ms) => formatRelativeTime(now + ms, now)),
    ["5 s ago", "now", "in 18 min"],
  );
  assert.deepEqual(
    ["UTC", "Asia/Kolkata"].map((zone) => formatUtcOffset(now, zone)),
    ["UTC", "UTC+5:30"],
  );
  assert.ok(
    Math.abs((nextClockChange(now, "Europe/London") ?? 0) - Date.UTC(2030, 2, 31, 1)) < 120_000,
  );
  assert.equal(nextClockChange(now, "Asia/Tokyo"), undefined);
});

test("times are read as people type them", () => {
  const forms = {
    " Now": 0,
    "in 10 min": 600_000,
    "+1h 30m": 1.5 * HOUR,
    "-2H": -2 * HOUR,
    "3 s ago": -3000,
    "2030-01-09T14:00+01:00": HOUR,
    [`${now + 7}`]: 7,
  };
  for (const [text, ms] of Object.entries(forms))
    assert.equal(parseTime(text, now), now + ms, text);
  assert.equal(parseTime("2030-03-04 05:06", now), new Date(2030, 2, 4, 5, 6).getTime());
  const [next = 0, last = 0] = [parseTime("7:05", now), parseTime("07:05", now, "last")];
  assert.deepEqual([new Date(next).getHours(), next > now, next - last], [7, true, 24 * HOUR]);
  for (const text of [
    "",
    "10",
    "soon",
    "25:00",
    "2030-02-30",
    "in 9999999 w",
    "1 month",
    "-99999 w",
  ]) {
    assert.equal(parseTime(text, now), undefined, text);
  }
  fuzz(
    ["in ", "-", "1", "30", ".", ":", "h", "ms", " ", "2030-01-", "ago", "z"],
    (text, random) => {
      const [time = 0, ms] = [
        parseTime(text(), now),
        random.below(100) * 1000 ** random.below(3) * 60 ** random.below(2),
      ];
      assert.ok(Number.isSafeInteger(time) && time >= 0);
      assert.equal(parseDuration(formatExactDuration(ms)), ms);
    },
  );
});

test("an event filter with id, tags and text survives formatting and parsing", () => {
  const filter = parseFilterLine('id:welcome-  region=eu "a b"="c=d" late  refund "x=1"');
  assert.deepEqual(filter, {
    prefix: "welcome-",
    meta: { region: "eu", "a b": "c=d" },
    text: "late refund x=1",
  });
  assert.throws(() => parseTags("region=eu oops"), /"oops": expected name=value/);
  fuzz(["id:", "=", '"', "\\", " ", "\n", "a", "ü", "__proto__"], (text) => {
    const given = { prefix: text(), meta: { [text()]: text() }, text: text() };
    assert.deepEqual(parseFilterLine(formatFilterLine(given)), given);
  });
});

test("JSON keeps its digits and its order", () => {
  const json = '{"b":9007199254740993,"2":[1.0,{},"x,\\"}"],"a":{"c":[]}}';
  assert.deepEqual(
    [...splitJsonMembers(indentJson(json))],
    [
      ["b", "9007199254740993"],
      ["2", '[1.0,{},"x,\\"}"]'],
      ["a", '{"c":[]}'],
    ],
  );
  assert.equal(buildJsonObject(splitJsonMembers(json)), json);
  fuzz(['"', "\\", "{", "}", "[", "]", ",", ":", " ", "a"], (text, random) => {
    const make = (depth: number): unknown => {
      const items = Array.from({ length: depth === 0 ? 0 : random.below(3) }, () =>
        make(depth - 1),
      );
      return [text(), -1.5, null, items, Object.fromEntries(items.map((item) => [text(), item]))][
        random.below(5)
      ];
    };
    const items = [make(3), make(3)];
    assert.equal(indentJson(JSON.stringify(items)), JSON.stringify(items, undefined, 2));
    assert.deepEqual(
      [...splitJsonMembers(JSON.stringify(items)).values()].map((each) => JSON.parse(each)),
      items,
    );
  });
});

test("any bytes survive escaping and unescaping", () => {
  assert.equal(escapeBytes("ü\n\\"), String.raw`ü\x0a\\`);
  assert.equal(hexDump(bytesOf("A\0")), `000000  ${"41 00".padEnd(47)}  A.`);
  fuzz(["\\", "x", "41", "\0", "\u0085", "ü", "\uFEFF"], (text, random) => {
    for (const value of [text(), { base64: Buffer.from(random.bytes(5)).toString("base64") }]) {
      assert.deepEqual(bytesOf(unescapeBytes(escapeBytes(value))), bytesOf(value));
    }
  });
});

test("the axis shows both the next minute and the next month, and its ticks fit", () => {
  const middle = axisPosition(logAxis, 0);
  const minute = axisPosition(logAxis, 60_000);
  assert.ok(middle > 0.45 && middle < 0.5 && minute - middle > 0.05);
  assert.deepEqual(
    [
      axisPosition(logAxis, logAxis.from),
      axisPosition(linearAxis, 0),
      axisPosition(logAxis, logAxis.to),
    ],
    [0, 0.25, 1],
  );
  assert.deepEqual(
    ticksOf(logAxis, 366).map(({ label }) => label),
    ["−1 h", "+1 h", "−1 d", "+1 d"],
  );
  assert.ok(ticksOf(logAxis, 1000).length > 9);
});

test("a time of day may be preceded by a day and followed by am or pm", () => {
  const noon = new Date(2030, 0, 31, 12).getTime();
  assert.deepEqual(
    ["6pm", "12 am", "tomorrow 9:00", "today 9am", "13pm", "9"].map((text) =>
      parseTime(text, noon),
    ),
    [6, 12, 21, -3]
      .map((hours): number | undefined => noon + hours * 3_600_000)
      .concat(undefined, undefined),
  );
});
