import { test } from "node:test";
import { checkAccumulatorCases } from "./test-groups.ts";

test("$top, $bottom, $topN and $bottomN sort the documents", () => {
  const scores =
    '[{"p": "a", "s": 31}, {"p": "b", "s": 33}, {"p": "c", "s": 99}, {"p": "d", "s": 33}]';
  const by = '"output": ["$p", "$s"], "sortBy": {"s": -1}';
  checkAccumulatorCases([
    [`{"$top": {${by}}}`, scores, '["c", 99]'],
    [`{"$bottom": {${by}}}`, scores, '["a", 31]'],
    [`{"$topN": {"n": 3, ${by}}}`, scores, '[["c", 99], ["b", 33], ["d", 33]]'],
    [`{"$bottomN": {"n": 2, ${by}}}`, scores, '[["d", 33], ["a", 31]]'],
    ['{"$top": {"output": "$nope", "sortBy": {"s": 1}}}', scores, "null"],
    ['{"$topN": {"output": 1, "sortBy": {"s": 1}}}', scores, "5788003 Missing value for 'n'"],
  ]);
});
