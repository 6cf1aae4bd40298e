import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { jsonToLineProtocol } from "./json-points.ts";

function lines(content: unknown, precision = ""): string {
  const steps = jsonToLineProtocol(Buffer.from(JSON.stringify(content)), precision);
  return [...steps].filter((line) => line !== undefined).join("\n");
}

test("jsonToLineProtocol makes a line of each row of a series", () => {
  const columns = ["time", "sequence_number", "v", "host"];
  const points = [
    [1500, 1, 1.5, "a b"],
    [null, 2, null, "b"],
    [7, 3, null, null],
  ];
  const body = [{ name: "cpu load", columns, points }];
  assert.equal(lines(body), 'cpu\\ load v=1.5,host="a b" 1500000000\ncpu\\ load host="b"');
  assert.match(lines(body, "s"), / 1500000000000\n/);
  assert.equal(lines([]), "");
});

test("jsonToLineProtocol refuses other bodies", () => {
  const refused: readonly unknown[] = [
    {},
    [{ name: "m", columns: ["a"] }],
    [{ name: "m", columns: ["a"], points: [[{}]] }],
    [{ name: "m", columns: ["a"], points: [[1, 2]] }],
    [{ name: "m", columns: ["a", "time"], points: [[1, "x"]] }],
    [{ name: "", columns: ["a"], points: [[1]] }],
  ];
  for (const body of refused) assert.throws(() => lines(body), hasCode("INVALID_ARGUMENT"));
  assert.throws(() => lines([], "h"), /time precision h/);
  assert.throws(
    () => [...jsonToLineProtocol(Buffer.from("{"), "")],
    /must be JSON: it ends too early/,
  );
});

test("jsonToLineProtocol() reads a large body in steps, with its members in any order", () => {
  const points = Array.from({ length: 30_000 }, (_, i) => [i, "],["]);
  const body = Buffer.from(JSON.stringify([{ points, columns: ["time", "s"], name: "m" }]));
  const steps = [...jsonToLineProtocol(body, "u")];
  const found = steps.filter((line) => line !== undefined);
  assert.deepEqual([found.length, found.at(-1)], [30_000, 'm s="],[" 29999000']);
  assert.ok(steps.length - found.length > 30);
  const wide = [{ name: "m", columns: ["a"], points: [Array.from({ length: 200_000 }, () => 0)] }];
  assert.throws(() => lines(wide), hasCode("TOO_LARGE"));
});
