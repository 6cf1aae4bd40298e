/**
 * Runs key commands in overlapping transactions. The replies and the final state must equal those
 * of running the committed transactions serially. In particular, unconditional writes, which do not
 * conflict, must keep counts, expiry rows and fields consistent whatever they replace.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import type { KeysFixture } from "../../../test/support/keys-fixture.ts";
import { isCronosError } from "../../base/errors.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { deleteKey, setKeyExpiry, removeKeysInNamespace, typeOfKey } from "./generic.ts";
import { deleteHashFields, getHashField, setHashFields } from "./hashes.ts";
import { expiryFromHeader } from "./header.ts";
import { KeyCommandError } from "./key-error.ts";
import { countKeys, countKeysWithExpiry } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import { expiryPrefix, decodeExpiryRowKey } from "./rows.ts";
import { appendString, getString, setString, setStringWithOptions } from "./strings.ts";

type Command = (tx: Transaction, keys: KeyOperationContext) => unknown;
/** A command, the time at which it ran, and its reply. */
type Done = readonly [command: Command, now: number, answer: string];

const aKey = fc.constantFrom("a", "b");
const aField = fc.constantFrom("f", "g", "h");
const aValue = fc.constantFrom("1", "2");
const aLife = fc.integer({ min: 0, max: 20 });

const aGoodCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.tuple(aKey, aValue).map(([key, value]): Command => {
    return (tx, keys) => setString(tx, keys, { key, value: Buffer.from(value) });
  }),
  fc.tuple(aKey, aValue, aLife).map(([key, value, life]): Command => {
    return (tx, keys) => {
      setStringWithOptions(tx, keys, { key, value: Buffer.from(value), expiry: keys.now + life });
    };
  }),
  fc.tuple(aKey, aField, aValue).map(([key, field, value]): Command => {
    return (tx, keys) => setHashFields(tx, keys, { key, fields: [[field, Buffer.from(value)]] });
  }),
  fc.tuple(aKey, aField).map(([key, field]): Command => {
    return (tx, keys) => deleteHashFields(tx, keys, { key, names: [field] });
  }),
  fc.tuple(aKey, aField).map(([key, name]): Command => {
    return (tx, keys) => String(getHashField(tx, keys, { key, name }));
  }),
  aKey.map(
    (key): Command =>
      (tx, keys) =>
        deleteKey(tx, keys, key),
  ),
  aKey.map(
    (key): Command =>
      (tx, keys) =>
        String(getString(tx, keys, key)),
  ),
  aKey.map(
    (key): Command =>
      (tx, keys) =>
        typeOfKey(tx, keys, key),
  ),
  fc.tuple(aKey, aValue).map(([key, value]): Command => {
    return (tx, keys) => appendString(tx, keys, { key, value: Buffer.from(value) });
  }),
  fc.tuple(aKey, aLife).map(([key, life]): Command => {
    return (tx, keys) => setKeyExpiry(tx, keys, { key, expiresAt: keys.now + life, condition: {} });
  }),
  fc.constant<Command>((tx, keys) => removeKeysInNamespace(tx, keys.space)),
);

/** Some commands fail after writing, and their writes must be undone. */
const aCommand: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: aGoodCommand },
  {
    weight: 1,
    arbitrary: aGoodCommand.map((command): Command => {
      return (tx, keys) => {
        command(tx, keys);
        throw new KeyCommandError("refused");
      };
    }),
  },
);

type Action =
  | { readonly kind: "command"; readonly slot: number; readonly command: Command }
  | { readonly kind: "commit"; readonly slot: number }
  | { readonly kind: "single"; readonly command: Command }
  | { readonly kind: "pass"; readonly ms: number };

const aSlot = fc.nat(2);
const anAction: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("command" as const),
      slot: aSlot,
      command: aCommand,
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("commit" as const), slot: aSlot }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("single" as const), command: aCommand }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("pass" as const), ms: fc.nat(10) }) },
);

function answer(command: Command, tx: Transaction, keys: KeyOperationContext): string {
  try {
    return String(tx.savepoint(() => command(tx, keys)));
  } catch (error) {
    if (error instanceof KeyCommandError) return error.message;
    throw error;
  }
}

function contextAt(fixture: KeysFixture, now: number): KeyOperationContext {
  const { space, watcher } = fixture.context();
  return { space, watcher, now };
}

/** Lists all significant rows, with the two key counts in readable form. */
function rowsOf({ shard, context }: KeysFixture): string[] {
  const { space } = context();
  const rows = [...shard.tip.range("", undefined)].filter(([row]) => {
    if (row === space.countKey) return false;
    if (!row.startsWith(expiryPrefix)) return true;
    // Skip the stale expiry rows that FLUSHDB leaves for deleted keys.
    const { at, tail } = decodeExpiryRowKey(row);
    const header = shard.tip.get(space.headers + tail);
    return header !== undefined && expiryFromHeader(header) === at;
  });
  return [
    `${countKeys(shard.tip, space)} keys, ${countKeysWithExpiry(shard.tip, space)} expire`,
    ...rows.map(([key, value]) => `${JSON.stringify(key)} ${Buffer.from(value).toString("hex")}`),
  ];
}

async function run(actions: readonly Action[]): Promise<void> {
  const fixture = await keysFixture();
  const { shard } = fixture;
  let now = fixture.clock.now() as number;
  const open: ({ tx: InteractiveTransaction; done: Done[] } | undefined)[] = [];
  const committed: (readonly Done[])[] = [];
  for (const action of actions) {
    if (action.kind === "pass") now += action.ms;
    else if (action.kind === "single") {
      const { command } = action;
      const keys = contextAt(fixture, now);
      committed.push([[command, now, shard.run((tx) => answer(command, tx, keys))]]);
    } else if (action.kind === "command") {
      const { tx, done } = (open[action.slot] ??= { tx: shard.begin(), done: [] });
      const { command } = action;
      done.push([command, now, answer(command, tx, contextAt(fixture, now))]);
    } else {
      const ended = open[action.slot];
      open[action.slot] = undefined;
      const place = await ended?.tx.commit().catch((error: unknown) => {
        assert.ok(isCronosError(error, "CONFLICT"), String(error));
      });
      // A read-only transaction is serialized at the point where it began.
      if (ended !== undefined && place !== undefined) committed.push(ended.done);
    }
  }
  for (const each of open) each?.tx.rollback();
  const serial = await keysFixture();
  for (const done of committed) {
    serial.shard.run((tx) => {
      const answers = done.map(([command, at]) => answer(command, tx, contextAt(serial, at)));
      assert.deepEqual(
        answers,
        done.map(([, , given]) => given),
      );
    });
  }
  assert.deepEqual(rowsOf(fixture), rowsOf(serial));
}

test("concurrent transactions on keys are equivalent to running the committed ones serially", async () => {
  await fc.assert(fc.asyncProperty(fc.array(anAction, { maxLength: 30, size: "max" }), run), {
    numRuns: 500,
  });
});
