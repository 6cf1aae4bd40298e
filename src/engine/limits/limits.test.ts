import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { isCronosError } from "../../base/errors.ts";
import { principalForAccount } from "../series/access/series-principal.ts";
import type { LimitSubjectName } from "./limit-names.ts";
import { limitsVisibleToPrincipal } from "../operations/visible-limits.ts";
import type { MeteredRequest } from "./limits.ts";
import { ConnectionLimitSlot } from "./connection-limit-slot.ts";

const annName: LimitSubjectName = { kind: "users", name: "ann" };
const team: LimitSubjectName = { kind: "namespaces", name: "team" };

async function setUp(t: TestContext) {
  const { engine, time } = await openLimitsTestEngine();
  t.after(() => engine.close());
  const { limits, users } = engine;
  const names = { isCommand: () => true, isCategory: () => true };
  await users.change("ann", ["on", "resetnamespaces", "ns:team.a", "+@all", "-@admin"], names);
  for (const path of ["team.a", "other"]) await engine.namespaces.create(path);
  const ann = users.find("ann") ?? assert.fail();
  /** Returns the limit that refused the request and the wait time, or "" if it was admitted. */
  const refusal = (request: Partial<MeteredRequest> = {}): string => {
    try {
      limits.admit({ account: ann, namespaces: ["team.a"], amounts: { requests: 1 }, ...request });
      return "";
    } catch (error) {
      assert.ok(isCronosError(error, "LIMIT_EXCEEDED"));
      return `${error.details["name"]} ${error.details["limit"]} ${error.retryAfterMs}`;
    }
  };
  return { engine, time, limits, ann, refusal };
}

test("admit() reports the longest wait, and a refused request is not charged", async (t) => {
  const { time, limits, refusal } = await setUp(t);
  await limits.set(annName, { requestsPerSecond: 2 });
  await limits.set(team, { requestsPerSecond: 100, bytesPerSecond: 10 });
  assert.equal(refusal({ amounts: { requests: 2, bytes: 39 } }), "");
  assert.equal(refusal({ amounts: { requests: 1, bytes: 1 } }), "team bytesPerSecond 3000");
  assert.equal(refusal(), "ann requestsPerSecond 500");
  assert.deepEqual(
    limits.list().map(({ used, refused }) => [used, refused]),
    [
      [2, 1],
      [2, 0],
      [39, 1],
    ],
  );
  time.ms += 3_000;
  assert.equal(refusal({ amounts: { requests: 1, bytes: 1 } }), "");
});

test("admit() counts nothing for a namespace that the user may not enter", async (t) => {
  const { limits, refusal } = await setUp(t);
  await limits.set({ kind: "namespaces", name: "other" }, { requestsPerSecond: 1 });
  const request = { namespaces: ["other"] };
  assert.deepEqual([refusal(request), refusal(request), limits.list()[0]?.used], ["", "", 0]);
});

test("admit() refuses a batch only at its first use of a rate", async (t) => {
  const { limits, refusal } = await setUp(t);
  await limits.set(annName, { requestsPerSecond: 1, eventsPerSecond: 1 });
  assert.equal(refusal({ amounts: { events: 2 } }), "");
  const batch = {};
  for (let count = 0; count < 5; count++) assert.equal(refusal({ batch }), "");
  assert.equal(refusal({ batch, amounts: { events: 1 } }), "ann eventsPerSecond 2000");
  assert.equal(refusal({ batch: {} }), "ann requestsPerSecond 5000");
  for (let count = 5; count < 100_000; count++) refusal({ batch });
  assert.match(refusal({ batch }), /^ann requestsPerSecond/);
});

test("set() resets a rate's debt only if the rate changes", async (t) => {
  const { limits, refusal } = await setUp(t);
  await limits.set(annName, { requestsPerSecond: 1 });
  assert.equal(refusal(), "");
  await limits.set(annName, { requestsPerSecond: 1, connections: 5 });
  assert.notEqual(refusal(), "");
  await limits.set(annName, { requestsPerSecond: 2 });
  assert.equal(refusal(), "");
  await limits.remove(annName);
  assert.equal(limits.isOn, false);
  assert.equal(
    limits.statistics().reduce((sum, { refused }) => sum + refused, 0),
    1,
  );
});

test("admit() counts a connection once, against its current subjects", async (t) => {
  const { limits, refusal } = await setUp(t);
  await limits.set(team, { connections: 1 });
  const first = new ConnectionLimitSlot("a:1");
  const same = new ConnectionLimitSlot("a:1");
  const other = new ConnectionLimitSlot();
  assert.deepEqual(
    [first, first, same].map((slot) => refusal({ slot })),
    ["", "", ""],
  );
  first.leave();
  assert.equal(refusal({ slot: other }), "team connections 1000");
  assert.equal(refusal({ slot: same, namespaces: ["global"] }), "");
  assert.equal(refusal({ slot: other }), "");
});

test("set() refuses names that do not exist", async (t) => {
  const { limits } = await setUp(t);
  for (const kind of ["users", "keys", "namespaces", "databases"] as const) {
    const setting = limits.set({ kind, name: "typo" }, { bytesPerSecond: 1 });
    await assert.rejects(setting, { code: "NOT_FOUND", message: /typo: it does not exist/ });
  }
  assert.equal(limits.isOn, false);
});

test("limitsVisibleToPrincipal() shows a user the limits that apply to its requests", async (t) => {
  const { engine, limits, ann } = await setUp(t);
  await engine.series("d").query("CREATE DATABASE d; CREATE DATABASE e; GRANT READ ON d TO ann");
  const all = "users:ann users:default namespaces:other namespaces:team databases:d databases:e";
  for (const [kind, name = ""] of all.split(" ").map((each) => each.split(":"))) {
    await limits.set({ kind: kind as LimitSubjectName["kind"], name }, { bytesPerSecond: 1 });
  }
  const seenBy = async (account: typeof ann) => {
    const reports = await limitsVisibleToPrincipal(principalForAccount(account), {
      limits,
      access: engine.seriesAccess,
    });
    return reports.map(({ kind, name }) => `${kind}:${name}`).join(" ");
  };
  assert.equal(await seenBy(engine.users.default), all);
  assert.equal(await seenBy(ann), "users:ann namespaces:team databases:d");
});
