import assert from "node:assert/strict";
import { test } from "node:test";
import { lockCovers, KeyLockTable } from "./key-locks.ts";

const write = (...names: string[]) => ({ names, isWrite: true });
const read = (...names: string[]) => ({ names, isWrite: false });
const everything = { names: undefined, isWrite: true };

test("KeyLockTable grants locks in request order; readers do not wait for readers", async () => {
  const locks = new KeyLockTable();
  const granted: number[] = [];
  const all = [read("a"), read("a", "b"), write("b"), read("b"), everything, write("c")].map(
    (request, at) => {
      const lock = locks.take(request);
      void Promise.resolve(lock.granted).then(() => granted.push(at));
      return lock;
    },
  );
  for (const [at, expected] of [
    [1, 2],
    [2, 3],
    [3, 4],
    [0, 4],
    [4, 5],
    [5, 6],
  ] as const) {
    await Promise.resolve();
    await Promise.resolve();
    assert.deepEqual(granted, [0, 1, 2, 3, 4, 5].slice(0, expected));
    all[at]?.release();
  }
  assert.ok(locks.isEmpty);
});

test("releasing a waiting lock does not let later locks overtake earlier ones", async () => {
  const locks = new KeyLockTable();
  const first = locks.take(write("a"));
  const second = locks.take(write("a"));
  const third = locks.take(write("a"));
  second.release();
  assert.ok(!locks.asHolder(third, () => locks.isFree(write("a"))));
  assert.ok(locks.asHolder(first, () => locks.isFree(write("a"))));
  first.release();
  await third.granted;
  assert.ok(locks.asHolder(third, () => locks.isFree(write("a"))));
});

test("locks on very many names conflict exactly as other locks do", () => {
  const many = (prefix: string) => Array.from({ length: 1_500 }, (_, n) => prefix + n);
  const locks = new KeyLockTable();
  const small = locks.take(write("a7"));
  const grown = locks.take(write("b"));
  assert.ok(locks.extend(grown, many("b")) && !locks.extend(grown, many("a")));
  const wide = locks.take(read(...many("a")));
  const writer = locks.take(write("a8"));
  const others = [read("a9"), write(...many("c")), read("b1499"), read("b", ...many("d"))].map(
    (request) => locks.take(request),
  );
  const held = () => [wide, writer, ...others].map((lock) => Number(locks.isHeld(lock))).join("");
  assert.equal(held(), "001100");
  assert.deepEqual([locks.isFree(read("c3")), locks.isFree(write("e"))], [false, true]);
  small.release();
  assert.equal(held(), "101100");
  wide.release();
  grown.release();
  assert.equal(held(), "011111");
  for (const lock of [writer, ...others]) lock.release();
  assert.ok(locks.isEmpty && locks.take(write("b", "a8")).granted === undefined);
});

test("lockCovers() requires every name, and a write lock for writes", () => {
  assert.ok(lockCovers(write("a", "b"), read("a")) && lockCovers(everything, everything));
  assert.ok(!lockCovers(read("a"), write("a")) && !lockCovers(write("a"), write("b")));
  assert.ok(!lockCovers(write("a"), everything));
});

test("whenReleased() waits for earlier locks, and later locks do not wait for it", async () => {
  const locks = new KeyLockTable();
  await locks.whenReleased();
  const earlier = [locks.take(write("a")), locks.take(read("a"))];
  let isReleased = false;
  const released = locks.whenReleased().then(() => (isReleased = true));
  const later = locks.take(write("b"));
  assert.equal(later.granted, undefined);
  for (const lock of earlier) {
    await new Promise(setImmediate);
    assert.equal(isReleased, false);
    lock.release();
  }
  await released;
  later.release();
  assert.ok(locks.isEmpty);
});

test("commands overtake queued transactions in order, but not one that waits only for commands", async () => {
  const locks = new KeyLockTable();
  const order: string[] = [];
  const command = (name: string) => locks.withLock(write("a"), () => void order.push(name));
  const transaction = async (name: string): Promise<void> => {
    const lock = locks.take(write("a"));
    await lock.granted;
    order.push(name);
    lock.release();
  };
  const holder = locks.take(write("a"));
  const all = [transaction("T1"), transaction("T2"), command("c1"), command("c2")];
  holder.release();
  await Promise.all([...all, command("c3")]);
  assert.deepEqual(order, ["c1", "c2", "T1", "c3", "T2"]);
  assert.ok(locks.isEmpty);
});
