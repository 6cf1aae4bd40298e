import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { commandAccessRequest } from "../auth/access-request.ts";
import { initialUserState, UserPermissions } from "../auth/access.ts";
import { namespaceCommandPermissions } from "../auth/namespace-access.ts";
import { CallGate } from "../common/call-gate.ts";
import type { Engine } from "../engine.ts";
import { open } from "../open/open.ts";
import { withCallOrder } from "../library/ordered-database.ts";
import type { TreeGuard } from "./tree-check.ts";

/** More than one slice handles. */
const COUNT = 9_000;

async function openWithChildren(t: TestContext, count = COUNT) {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, namespaces, clock } = engine.shardParts;
  await shard.execute((tx) => {
    for (let at = 0; at < count; at++) namespaces.create(tx, `a.n${at}`);
  });
  const turn = () => new Promise((resolve) => clock.soon(() => resolve("turn")));
  return { engine, ordered: withCallOrder(engine).namespaces, turn };
}

test("namespaces.list() pauses, and returns the state in which it began", async (t) => {
  const { ordered, turn } = await openWithChildren(t);
  const listed = ordered.list("a");
  const created = ordered.create("a.z");
  assert.equal(await Promise.race([listed, turn()]), "turn");
  await created;
  assert.equal((await listed).length, COUNT);
});

test("namespaces.move() pauses before later calls, and notices a new deep namespace", async (t) => {
  const { engine, ordered, turn } = await openWithChildren(t);
  const calls = Promise.all([ordered.move("a", "b.c"), ordered.exists("b.c.n1")]);
  assert.equal(await Promise.race([calls, turn()]), "turn");
  assert.deepEqual(await calls, [undefined, true]);
  const refused = assert.rejects(ordered.move("b.c", "d.e.f"), { code: "INVALID_ARGUMENT" });
  await engine.namespaces.create("b.c.n0.x.x.x.x.x.x.x");
  await refused;
  assert.equal(await ordered.exists("b.c.n1"), true);
});

test("namespaces.purge() deletes a limited number of topics in each operation", async (t) => {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, topics } = engine.shardParts;
  const events = Array.from({ length: 70 }, (_, n) => ({
    topic: `t${n}`,
    id: "e",
    payload: "x",
    in: 1e7,
  }));
  for (const path of ["a.b", "a.c"]) {
    await engine.namespaces.create(path);
    await engine.namespace(path).events.publishBatch(events);
  }
  const join = { topic: "join", id: "j", payload: "x", in: 0 };
  const children = events.slice(0, 55).map((event) => ({ ...event, id: "child" }));
  await engine.transactAsync((tx) => tx.eventsIn("a.c").startBatch({ id: "b", children, join }));
  await engine.namespaces.remove("a");
  const steps = new Map<number, number>();
  topics.model.onTopicRemoved = () => steps.set(shard.written, (steps.get(shard.written) ?? 0) + 1);
  await engine.namespaces.purge("a");
  // Each of the 56 topics of the batch counts as three.
  assert.deepEqual([...steps.values()], [50, 20 + 10, 17, 17, 11 + 15 + 1]);
  assert.deepEqual([...topics.model.catalog.topics()], []);
});

/** A user who may use the descendants of "a" and "b" whose paths end in a digit. */
function restricted(engine: Engine, word: string, paths: readonly string[]) {
  const rulesOf = (namespaces: readonly string[]) =>
    new UserPermissions({ ...initialUserState, commands: ["+@all"], namespaces });
  const user = {
    access: rulesOf(["a", "b", "?.n*[0-9]"]),
    revoke: () => void (user.access = rulesOf(["a", "b", "?.n*[1-9]"])),
    /** The number of descendants in each call of the guard. */
    parts: [] as number[],
  };
  const guard: TreeGuard = {
    permissions: () => user.access,
    check(namesBelow) {
      const names = [...namesBelow(must(paths[0]))];
      user.parts.push(names.length);
      const needs = namespaceCommandPermissions(word, paths, () => names);
      const denial = user.access.denial({ ...commandAccessRequest(word, []), ...needs });
      if (denial !== undefined) throw new CronosError("PERMISSION_DENIED", denial.object);
    },
  };
  return { user, api: engine.namespacesFor(guard, new CallGate(engine.shardParts.clock)) };
}

test("a restricted user's tree is checked in parts, and only once for a purge", async (t) => {
  const { engine } = await openWithChildren(t, 600);
  const moving = restricted(engine, "move", ["a", "b"]);
  const moved = moving.api.move("a", "b");
  await Promise.all([engine.namespaces.create("a.n1.n2.n3"), engine.namespaces.create("c"), moved]);
  assert.deepEqual([Math.max(...moving.user.parts), moving.user.parts.at(-1)], [256, 3]);
  await restricted(engine, "remove", ["b"]).api.remove("b");
  const purging = restricted(engine, "purge", ["b"]);
  await purging.api.purge("b");
  assert.deepEqual(purging.user.parts.filter(Boolean), [256, 256, 90]);
});

test("a change during the check of a tree is not missed", async (t) => {
  type Change = (engine: Engine, user: { revoke(): void }) => unknown;
  const rows: readonly (readonly [denied: string, Change])[] = [
    ["a.n1.secret", ({ namespaces }) => namespaces.create("a.n1.secret")],
    ["a.n1.secret", ({ namespaces }) => namespaces.create("a.n1.secret.n2")],
    ["a.n1.n2.secret", ({ namespaces }) => namespaces.move("c", "a.n1.n2")],
    ["a.secret", ({ namespaces: it }) => Promise.all([it.move("a", "d"), it.move("c", "a")])],
    ["a.n0", (_engine, user) => user.revoke()],
    [
      "a.secret",
      ({ shardParts: { shard, namespaces } }) =>
        shard.execute((tx) => {
          namespaces.create(tx, "a.secret");
          for (let at = 0; at < 2_000; at++) namespaces.create(tx, `c.n${at}`);
        }),
    ],
  ];
  for (const [message, change] of rows) {
    const { engine } = await openWithChildren(t, 300);
    await engine.namespaces.create("c.secret");
    const { user, api } = restricted(engine, "remove", ["a"]);
    const refused = assert.rejects(api.remove("a"), { code: "PERMISSION_DENIED", message });
    await Promise.all([change(engine, user), refused]);
    assert.equal(await engine.namespaces.exists("a"), true);
  }
});

test("the path of an id is found without a scan, also after changes and inside them", async (t) => {
  const { engine } = await openWithChildren(t, 300);
  const { shard, namespaces } = engine.shardParts;
  const { id } = namespaces.find(shard.tip, "a.n7");
  const scans = t.mock.method(shard.tip, "range");
  const scanned = <T>(read: () => T): [T, number] => {
    scans.mock.resetCalls();
    return [read(), scans.mock.callCount()];
  };
  const pathOf = (each: number) => scanned(() => namespaces.pathOf(each));
  assert.deepEqual(pathOf(id), ["a.n7", 0]);
  await engine.namespaces.move("a", "global.b");
  assert.deepEqual(pathOf(id), ["global.b.n7", 0]);
  assert.deepEqual(pathOf(9_999), [undefined, 0]);
  const move = namespaces.prepareChange({
    from: "global.b",
    to: "c.d",
    guard: { check: () => {}, permissions: () => undefined },
    mayPause: false,
  });
  await shard.execute((tx) => {
    assert.ok(typeof move === "function");
    move(tx);
    assert.deepEqual([namespaces.pathIn(tx, id), namespaces.pathOf(id)], ["c.d.n7", "global.b.n7"]);
  });
  assert.deepEqual(pathOf(id), ["c.d.n7", 0]);
  await engine.namespaces.remove("c");
  assert.deepEqual(pathOf(id), [undefined, 0]);
});

test("forEach() pauses, and visits the namespaces that were live when it began", async (t) => {
  const { engine, turn } = await openWithChildren(t);
  const paths: string[] = [];
  const visited = engine.shardParts.namespaces.forEach((_, path) => paths.push(path));
  const removed = engine.namespaces.remove("a");
  assert.equal(await Promise.race([visited, turn()]), "turn");
  await Promise.all([visited, removed]);
  assert.deepEqual([paths.length, ...paths.slice(0, 3)], [COUNT + 2, "global", "a", "a.n0"]);
});
