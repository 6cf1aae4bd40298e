import { test } from "node:test";
import { checkWindowCases } from "./test-windows.ts";

test("ranks of documents", () => {
  const points = "[[1, 0], [2, 0], [2, 0], [3, 0]]";
  checkWindowCases([
    { spec: '{"$rank": {}}', points, result: "[1, 2, 2, 4]" },
    { spec: '{"$denseRank": {}}', points, result: "[1, 2, 2, 3]" },
    { spec: '{"$documentNumber": {}}', points, result: "[1, 2, 3, 4]" },
    {
      spec: '{"$rank": 1}',
      points,
      result: "5371603 $rank must be specified with '{}' as the value",
    },
    {
      spec: '{"$rank": {}}',
      points,
      window: [1, 1],
      result: "5371601 Rank style window functions take no other arguments",
    },
  ]);
});

test("$shift, $locf, $linearFill and $expMovingAvg", () => {
  const points = "[[0, 0], [1, null], [3, null], [4, 8], [5, null]]";
  const numbers = "[[0, 13], [1, 15.4], [2, 12], [3, 11.7]]";
  checkWindowCases([
    { spec: '{"$shift": {"output": "$x", "by": -1}}', points, result: "[null, 0, 1, 3, 4]" },
    {
      spec: '{"$shift": {"output": "$x", "by": 2, "default": "-"}}',
      points,
      result: '[3, 4, 5, "-", "-"]',
    },
    {
      spec: '{"$shift": {"output": "$y", "by": 1, "default": "-"}}',
      points,
      result: '[null, null, 8, null, "-"]',
    },
    { spec: '{"$locf": "$y"}', points, result: "[0, 0, 0, 8, 8]" },
    { spec: '{"$linearFill": "$y"}', points, result: "[0, 2.0, 6.0, 8, null]" },
    {
      spec: '{"$linearFill": "$y"}',
      points: "[[1, 0], [1, null], [2, 1]]",
      result: "6050106 There can be no repeated values in the sort field of $linearFill",
    },
    {
      spec: '{"$expMovingAvg": {"input": "$y", "alpha": 0.5}}',
      points: numbers,
      result: "[13, 14.2, 13.1, 12.399999999999999]",
    },
    {
      spec: '{"$expMovingAvg": {"input": "$y", "N": 3}}',
      points: "[[1, 4], [2, 8]]",
      result: "[4, 6.0]",
    },
  ]);
});
