import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { toBinaryString } from "../auth/binary.ts";
import { LimitSubjectStore } from "./limit-subject-store.ts";

async function setUp() {
  const { shard } = await openTestShard();
  const clock = { monotonic: () => 0 };
  const open = () =>
    new LimitSubjectStore({ shard, clock, onChange: () => {}, onRefused: () => {} });
  return { shard, open, subjects: open() };
}

test("LimitSubjectStore are restored from their stored rows", async () => {
  const { shard, open, subjects } = await setUp();
  await subjects.put({ kind: "keys", name: "home/a:b" }, { pointsPerSecond: 5 });
  await subjects.put({ kind: "users", name: "zoë" }, { connections: 1 });
  await subjects.put({ kind: "users", name: "zoë" }, { bytesPerSecond: 2 });
  await subjects.put({ kind: "users", name: "gone" }, { connections: 1 });
  assert.equal(await subjects.delete({ kind: "users", name: "gone" }), true);
  assert.equal(await subjects.delete({ kind: "keys", name: "gone" }), false);
  await shard.execute((tx) => tx.put("Llater kind:x", Buffer.from("{}")));
  for (const each of [subjects, open()]) {
    assert.deepEqual(
      each.all.map(({ kind, name, max }) => [kind, name, max]),
      [
        ["users", "zoë", { bytesPerSecond: 2 }],
        ["keys", "home/a:b", { pointsPerSecond: 5 }],
      ],
    );
    assert.equal(each.of("users").get(toBinaryString("zoë"))?.name, "zoë");
  }
  await assert.rejects(subjects.delete({ kind: "users", name: "x".repeat(2000) }), /at most 1800/);
  await shard.close();
});

test("LimitSubjectStore.forNamespace() finds a namespace and its ancestors by whole names", async () => {
  const { shard, subjects } = await setUp();
  for (const name of ["a", "a.b.c", "ab"]) {
    await subjects.put({ kind: "namespaces", name }, { connections: 1 });
  }
  const over = (path: string): string =>
    subjects
      .forNamespace(path)
      .map(({ name }) => name)
      .join();
  const paths = ["a", "a.b", "a.b.c.d", "ab.c", "abc", "", ".", "b.a"];
  assert.deepEqual(paths.map(over), ["a", "a", "a,a.b.c", "ab", "", "", "", ""]);
  await shard.close();
});

test("LimitSubjectStore follow rows written by another node and keep their counters", async (t) => {
  const { shard, subjects: leading } = await setUp();
  const attach = t.mock.method(shard, "attach");
  const onChange = t.mock.fn();
  const clock = { monotonic: () => 0 };
  const following = new LimitSubjectStore({ shard, clock, onChange, onRefused: () => {} });
  const refresh = (): void => attach.mock.calls[0]?.arguments[0].rebuild(shard.tip);
  const ann = { kind: "users", name: "ann" } as const;
  await leading.put(ann, { connections: 1 });
  refresh();
  following.all[0]?.countRefusal("connections");
  refresh();
  await leading.put(ann, { connections: 2 });
  refresh();
  const [{ max, refused } = assert.fail()] = following.all;
  assert.deepEqual([max, refused.size, onChange.mock.callCount()], [{ connections: 2 }, 1, 2]);
  await leading.delete(ann);
  refresh();
  assert.equal(following.size, 0);
  await shard.close();
});
