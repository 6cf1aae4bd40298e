import assert from "node:assert/strict";
import { test } from "node:test";
import type { Account } from "../../../engine/auth/user-store.ts";
import { UserPermissions, unrestrictedUserState } from "../../../engine/auth/access.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import type { CursorBatchSource } from "./batch-source.ts";
import { QueryBatchSource, ArrayBatchSource } from "./batch-source.ts";
import { CURSOR_IDLE_TIMEOUT_MS, MongoCursorRegistry } from "./cursors.ts";

const accountOf = (name: string): Account => {
  return { name, access: new UserPermissions(unrestrictedUserState), refused: () => {} };
};
const ann = accountOf("ann");
const bob = accountOf("bob");

function source(onClose: () => void): CursorBatchSource {
  return { next: () => ({ documents: [], isLast: false }), close: onClose };
}

const codeOf = (run: () => unknown): number | undefined => {
  try {
    run();
    return undefined;
  } catch (error) {
    return mongoCodeOf(error);
  }
};

test("MongoCursorRegistry: one command at a time uses a cursor, and only its user", () => {
  const cursors = new MongoCursorRegistry(new SimulatedClock(), new SeededRandom(1));
  const { id } = cursors.add({
    ns: "d.c",
    source: source(() => {}),
    account: ann,
    needs: [],
    lsid: "s",
  });
  assert.ok(id > 0n && id < 2n ** 63n);
  assert.equal(
    codeOf(() => cursors.use(id, bob)),
    13,
  );
  const cursor = cursors.use(id, ann);
  assert.equal(
    codeOf(() => cursors.use(id, ann)),
    12051,
  );
  cursors.release(cursor);
  cursors.use(id, ann);
  assert.equal(cursors.end(id, bob), false);
  cursors.endForSession("s");
  assert.equal(
    codeOf(() => cursors.use(id, ann)),
    43,
  );
});

test("MongoCursorRegistry closes idle cursors", async () => {
  const clock = new SimulatedClock();
  const cursors = new MongoCursorRegistry(clock, new SeededRandom(1));
  const closed: string[] = [];
  const open = (name: string) => {
    const options = { ns: "d.c", source: source(() => closed.push(name)), account: ann };
    return cursors.add({ ...options, needs: [], lsid: undefined });
  };
  open("old");
  const busy = open("busy");
  await clock.advance(CURSOR_IDLE_TIMEOUT_MS / 2);
  cursors.release(cursors.use(busy.id, ann));
  await clock.advance(CURSOR_IDLE_TIMEOUT_MS / 2);
  assert.deepEqual(closed, ["old"]);
  await clock.advance(CURSOR_IDLE_TIMEOUT_MS);
  assert.deepEqual([closed, cursors.size], [["old", "busy"], 0]);
});

test("ArrayBatchSource returns batches of the requested size", () => {
  const documents = ["a", "b", "c"].map((text) => Buffer.from(text));
  const listed = new ArrayBatchSource(documents);
  assert.deepEqual(listed.next(2), { documents: documents.slice(0, 2), isLast: false });
  assert.deepEqual(listed.next(2), { documents: documents.slice(2), isLast: true });
});

test("QueryBatchSource makes later batches small unless the client names a size", async () => {
  const megabytes: number[] = [];
  const next = (_count: number, bytesMax: number): readonly Buffer[] => {
    megabytes.push(bytesMax / 2 ** 20);
    return [Buffer.alloc(5)];
  };
  const found = new QueryBatchSource({ isExhausted: false, next, close: () => {} });
  for (const count of [Infinity, Infinity, 1000]) await found.next(count);
  assert.deepEqual(megabytes, [16, 2, 16]);
});
