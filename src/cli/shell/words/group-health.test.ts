import assert from "node:assert/strict";
import { test } from "node:test";
import { formatGroupHealth } from "./group-health.ts";

test("formatGroupHealth() says why a group is behind", () => {
  const group = { group: "g", topic: "t", paused: false, waiting: 600, memberCount: 1 };
  const cases = [
    [{ waiting: 0 }, [5, 5, 0], ""],
    [{ memberCount: 0 }, [5, 0, 0], "no workers"],
    [{}, [5, 0, 1], "every answer is an error"],
    [{}, [20, 5, 0], "grows by 15/s"],
    [{}, [5, 10, 0], "caught up in 2m"],
    [{ members: [{ credits: 0 }] }, [0, 0, 0], "workers are full"],
    [{ nextStartAt: 7_200_000 }, [5, 10, 0], "rate used up, next start in 2h"],
    [
      { nextStartAt: 7_200_000, memberCount: 0 },
      [0, 0, 0],
      "no workers; rate used up, next start in 2h",
    ],
    [{ nextStartAt: 7_200_000, waiting: 0 }, [0, 0, 0], ""],
  ] as const;
  for (const [more, [fired, acknowledged, failed], expected] of cases) {
    const pace = { fired, acknowledged, failed };
    assert.equal(formatGroupHealth({ answer: { ...group, ...more }, pace }, 0), expected);
  }
});
