import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { seeds } from "../../../test/support/torture.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { KeyLockTable } from "./key-locks.ts";
import type { KeyLock, KeyLockRequest } from "./key-locks.ts";

function conflicts(a: KeyLockRequest, b: KeyLockRequest): boolean {
  if (!a.isWrite && !b.isWrite) return false;
  return a.names?.some((name) => b.names?.includes(name) ?? true) ?? true;
}

function randomRequest(random: SeededRandom): KeyLockRequest {
  const names = Array.from({ length: 1 + random.below(2) }, () => `k${random.below(4)}`);
  return { names: random.below(20) === 0 ? undefined : names, isWrite: random.below(3) > 0 };
}

for (const seed of seeds(20)) {
  test(`KeyLockTable excludes conflicts, keeps commands in order, and grants all (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const locks = new KeyLockTable();
    const transactions = new Set<KeyLock>();
    const commands = new Set<KeyLockRequest>();
    const held = () => [...transactions].filter((lock) => locks.isHeld(lock));
    const run = (request: KeyLockRequest): void => {
      const earlier = [...commands].slice(0, [...commands].indexOf(request));
      assert.ok(![...held(), ...earlier].some((other) => conflicts(other, request)));
      commands.delete(request);
    };
    const release = (lock: KeyLock | undefined): void => {
      if (lock !== undefined && transactions.delete(lock)) lock.release();
    };
    const ran: Promise<void>[] = [];
    for (let step = 0; step < 300; step++) {
      const request = randomRequest(random);
      const choice = random.below(10);
      if (choice < 3) transactions.add(locks.take(request));
      else if (choice < 6) {
        commands.add(request);
        ran.push(locks.withLock(request, () => run(request)));
      } else if (choice < 9) release(held()[random.below(2)]);
      else release([...transactions].at(-1));
      if (random.below(2) === 0) await Promise.resolve();
      const all = held();
      assert.ok(all.every((a) => all.every((b) => a === b || !conflicts(a, b))));
    }
    for (await nextTurn(); held().length > 0; await nextTurn()) held().forEach(release);
    assert.ok(locks.isEmpty);
    await Promise.all(ran);
  });
}
