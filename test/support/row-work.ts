/** Counts the work of an operation on keys in calls to its transaction. */
import type { KeyContext } from "../../src/models/keys/keys.ts";
import type { Transaction } from "../../src/shard/transaction.ts";
import type { KeysFixture } from "./keys-fixture.ts";

export function rowWork(db: KeysFixture, operation: (tx: Transaction, at: KeyContext) => unknown) {
  const work = { gets: 0, ranges: 0, writes: 0 };
  db.run((tx, at) => {
    const get = (target: Transaction, name: string): unknown => {
      if (name === "get") work.gets++;
      else if (name === "range") work.ranges++;
      else if (["put", "reserve", "delete", "deleteRange"].includes(name)) work.writes++;
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    };
    operation(new Proxy(tx, { get }), at);
  });
  return work;
}

/** The rows of all collections, without their headers. */
export function countElementRows(db: KeysFixture): number {
  const { elements, elementsEnd } = db.context().space;
  return [...db.shard.tip.range(elements, elementsEnd)].length;
}
