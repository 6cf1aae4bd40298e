import assert from "node:assert/strict";
import { test } from "node:test";
import { runWithoutPausing } from "../select/plan/pacer.ts";
import { unstableSortIndexes } from "./unstable-sort.ts";

const sorted = (values: readonly number[]): number[] => [
  ...runWithoutPausing(
    unstableSortIndexes(values.length, (a, b) => Number(values[a]) < Number(values[b])),
  ),
];

test("unstableSortIndexes() orders equal values as InfluxDB does", () => {
  // The timestamps that influxd 1.6.7 returns from percentile() for each percentile.
  const cases = [
    [
      "001000200120210111212211102122",
      "14 11 0 3 4 5 25 7 8 1 2 19 15 13 27 9 16 17 24 23 22 21 20 10 18 6 26 29 28 12",
    ],
    [
      "110122220201100120000210010010212001222111201221212012",
      "27 18 26 51 43 34 33 29 8 2 10 24 23 13 14 20 19 17 49 35 15 52 22 12 11 25 3 1 44 0 47 " +
        "31 28 41 40 39 32 38 45 46 5 6 42 4 53 37 16 30 48 7 50 9 21 36",
    ],
  ] as const;
  for (const [digits, places] of cases) {
    assert.equal(sorted([...digits].map(Number)).join(" "), places);
  }
});

test("unstableSortIndexes() sorts values in any input order", () => {
  const shapes: Readonly<Record<string, (place: number) => number>> = {
    ascending: (place) => place,
    descending: (place) => -place,
    equal: () => 1,
    saw: (place) => place % 17,
    organ: (place) => Math.min(place, 1000 - place),
    mixed: (place) => (place * 7919) % 1009,
  };
  for (const [name, shape] of Object.entries(shapes)) {
    for (const count of [0, 1, 12, 13, 50, 1000]) {
      const values = Array.from({ length: count }, (_, place) => shape(place));
      const places = sorted(values);
      assert.equal(new Set(places).size, count, name);
      const found = places.map((place) => values[place]);
      assert.deepEqual(
        found,
        values.toSorted((a, b) => a - b),
        name,
      );
    }
  }
});
