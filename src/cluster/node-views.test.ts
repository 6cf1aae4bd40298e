import assert from "node:assert/strict";
import { test } from "node:test";
import { buildNodeViews } from "./node-views.ts";

test("buildNodeViews() shows one leader, which has all records", () => {
  const own = { name: "n2", role: "following", index: 9, recordsBehind: 0, lagMs: 0 } as const;
  const news = { silentMs: 0, applied: 0, isJoining: false, role: "leading", leads: true } as const;
  const all = [
    { ...news, node: "n3", index: 7, isLive: true },
    { ...news, node: "n1", index: 5, isLive: true },
    { ...news, node: "n0", index: 4, isLive: false },
  ];
  const views = buildNodeViews(
    { ...own, addresses: {}, isFull: false },
    { all, newestIndex: 7 },
    "n3",
  );
  const shown = views.map(({ name, role, index, recordsBehind }) => {
    return `${name} ${role} ${index} ${recordsBehind}`;
  });
  assert.deepEqual(shown, ["n0 gone 4 5", "n1 paused 5 4", "n2 following 9 0", "n3 leading 9 0"]);
});
