import assert from "node:assert/strict";
import { test } from "node:test";
import { OrderStatisticList } from "./order-statistic-list.ts";

const orders: Readonly<Record<string, (at: number) => number>> = {
  rising: (at) => at,
  falling: (at) => -at / 3,
  mixed: (at) => (at * 7919) % 10_007,
  "few different": (at) => [Number.NEGATIVE_INFINITY, 1, Number.POSITIVE_INFINITY][at % 3] ?? 0,
};

for (const [name, numberAt] of Object.entries(orders)) {
  test(`OrderStatisticList has the ranks of a sorted array: ${name}`, () => {
    const ranked = new OrderStatisticList();
    const all: number[] = [];
    for (const count of [1, 100, 8_192, 8_193, 30_000]) {
      while (all.length < count) {
        all.push(numberAt(all.length + 1));
        ranked.add(numberAt(all.length));
      }
      const sorted = new Float64Array(all).sort();
      assert.equal(ranked.count, count);
      for (const share of [0, 0.1, 1 / 3, 0.5, 0.99, 1]) {
        const rank = Math.floor(share * (count - 1));
        assert.equal(ranked.at(rank), sorted[rank], `rank ${rank} of ${count}`);
      }
    }
  });
}
