/**
 * Implements the commands that test, delete, rename and expire keys of any type. SCAN and KEYS are
 * in scan.ts.
 */
import { keyFromBytes } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import {
  deleteKeys,
  redisObjectEncodingOf,
  setKeyExpiry,
  expiryOfKey,
  removeKeyExpiry,
  renameKey,
  typeOfKey,
} from "../../../models/keys/generic.ts";
import { keyTypeInfo } from "../../../models/keys/key-types.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CommandHandler, KeyPositions, RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  allKeyPositions,
  argumentAt,
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  parseInt64At,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  slowRemoveFlags,
} from "./arguments.ts";
import { parseExpireCondition, expiryToUnixMs } from "./expiry-options.ts";
import type { ExpiryFormat } from "./expiry-options.ts";
import {
  keyArguments,
  readInSlices,
  writeInSlices,
  slicedReadHandler,
} from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";

const objectKeys: KeyPositions = { first: 2, last: 2, step: 1 };
const objectWords = [
  ["encoding", "Returns the encoding that Redis would use for the key"],
  ["freq", "Always an error: access frequency is not tracked"],
  ["idletime", "Returns 0: access times are not tracked"],
  ["refcount", "Tells 1"],
] as const;

export const genericKeyCommands = defineCommands(
  { group: "generic", keys: firstKeyPositions },
  {
    del: {
      arity: -2,
      flags: slowRemoveFlags,
      since: "1.0.0",
      summary: "Removes keys",
      keys: allKeyPositions,
      run: del,
    },
    unlink: {
      arity: -2,
      flags: fastRemoveFlags,
      since: "4.0.0",
      summary: "Removes keys",
      keys: allKeyPositions,
      run: del,
    },
    exists: {
      arity: -2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Counts the keys that exist",
      keys: allKeyPositions,
      run: slicedReadHandler(exists),
    },
    touch: {
      arity: -2,
      flags: fastReadFlags,
      since: "3.2.1",
      summary: "Counts the keys that exist",
      keys: allKeyPositions,
      run: slicedReadHandler(exists),
    },
    type: {
      arity: 2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Returns the type of a key",
      run: type,
    },
    expire: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Sets the time to live of a key, in seconds",
      run: expireAs({ unitMs: 1000, absolute: false }, "expire"),
    },
    pexpire: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "2.6.0",
      summary: "Sets the time to live of a key, in milliseconds",
      run: expireAs({ unitMs: 1, absolute: false }, "pexpire"),
    },
    expireat: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "1.2.0",
      summary: "Sets the expiry time of a key, in Unix seconds",
      run: expireAs({ unitMs: 1000, absolute: true }, "expireat"),
    },
    pexpireat: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "2.6.0",
      summary: "Sets the expiry time of a key, in Unix milliseconds",
      run: expireAs({ unitMs: 1, absolute: true }, "pexpireat"),
    },
    ttl: {
      arity: 2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Returns the time to live of a key, in seconds",
      run: expiryReader({ unitMs: 1000, absolute: false }),
    },
    pttl: {
      arity: 2,
      flags: fastReadFlags,
      since: "2.6.0",
      summary: "Returns the time to live of a key, in milliseconds",
      run: expiryReader({ unitMs: 1, absolute: false }),
    },
    expiretime: {
      arity: 2,
      flags: fastReadFlags,
      since: "7.0.0",
      summary: "Returns the expiry time of a key, in Unix seconds",
      run: expiryReader({ unitMs: 1000, absolute: true }),
    },
    pexpiretime: {
      arity: 2,
      flags: fastReadFlags,
      since: "7.0.0",
      summary: "Returns the expiry time of a key, in Unix milliseconds",
      run: expiryReader({ unitMs: 1, absolute: true }),
    },
    persist: {
      arity: 2,
      flags: fastRemoveFlags,
      since: "2.2.0",
      summary: "Removes the expiry of a key",
      run: persist,
    },
    rename: {
      arity: 3,
      flags: slowRemoveFlags,
      since: "1.0.0",
      summary: "Renames a key; overwrites the destination",
      keys: firstTwoKeyPositions,
      run: renaming({ onlyIfAbsent: false }),
    },
    renamenx: {
      arity: 3,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Renames a key if the new name does not exist",
      keys: firstTwoKeyPositions,
      run: renaming({ onlyIfAbsent: true }),
    },
    object: {
      arity: -2,
      flags: slowReadFlags,
      since: "2.2.3",
      summary: "Returns internal details of a key",
      keys: objectKeys,
      subcommands: objectWords.map(([name, summary]) => {
        return { name, summary, arity: 3, keys: objectKeys };
      }),
      run: object,
    },
  },
);

function del(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const names = keyArguments(args);
  return writeInSlices(
    client,
    { keys: names, steps: (tx, keys) => deleteKeys(tx, keys, names) },
    (count) => reply.integer(count),
  );
}

function* exists(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  let count = 0;
  yield* forEachInSteps(args, (key) => {
    if (typeOfKey(view, keys, keyFromBytes(key)) !== undefined) count++;
    return key.length;
  });
  return (out) => out.integer(count);
}

function type({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const found = typeOfKey(session.view(), session.keys(), keyArgumentAt(args, 0));
  if (found === undefined) reply.simple("none");
  else reply.simple(keyTypeInfo(found).name);
}

function expireAs(form: ExpiryFormat, command: string) {
  return ({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void => {
    const condition = parseExpireCondition(args, 2);
    const at = session.keys();
    const time = parseInt64At(args, 1);
    const now = time > 0n ? session.ttlOrigin(at.now) : at.now;
    const expiresAt = expiryToUnixMs(time, { form, now, command });
    const change = { key: keyArgumentAt(args, 0), expiresAt, condition };
    reply.integer(session.write((tx) => setKeyExpiry(tx, at, change)) ? 1 : 0);
  };
}

function expiryReader({ unitMs, absolute }: ExpiryFormat) {
  return ({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void => {
    const view = session.view();
    const keys = session.keys();
    const expiry = expiryOfKey(view, keys, keyArgumentAt(args, 0));
    if (expiry < 0) {
      reply.integer(expiry);
      return;
    }
    const ms = absolute ? expiry : Math.max(0, expiry - session.ttlOrigin(keys.now));
    reply.integer(unitMs === 1 ? ms : Math.floor((ms + 500) / 1000));
  };
}

function persist({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  reply.integer(session.write((tx) => removeKeyExpiry(tx, at, keyArgumentAt(args, 0))) ? 1 : 0);
}

function renaming({ onlyIfAbsent }: { readonly onlyIfAbsent: boolean }): CommandHandler {
  return (client, args, reply) => {
    const names = { from: keyArgumentAt(args, 0), to: keyArgumentAt(args, 1), onlyIfAbsent };
    return writeInSlices(
      client,
      { keys: [names.from, names.to], steps: (tx, keys) => renameKey(tx, keys, names) },
      (isRenamed) => (onlyIfAbsent ? reply.integer(isRenamed ? 1 : 0) : reply.ok()),
    );
  };
}

function object(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const word = argumentAt(args, 0).toString("latin1").toLowerCase();
  if (word === "help") return objectHelp(reply);
  return readInSlices(client, reply, function* (view, keys) {
    const encoding = yield* redisObjectEncodingOf(view, keys, keyArgumentAt(args, 1));
    return (out) => writeObjectDetail(out, word, encoding);
  });
}

function writeObjectDetail(reply: ReplyWriter, word: string, encoding: string | undefined): void {
  if (encoding === undefined) reply.null();
  else if (word === "encoding") reply.text(encoding);
  else if (word === "refcount") reply.integer(1);
  else if (word === "idletime") reply.integer(0);
  else {
    throw new ReplyError(
      "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note " +
        "that when switching between policies at runtime LRU and LFU data will take some time " +
        "to adjust.",
    );
  }
}

function objectHelp(reply: ReplyWriter): void {
  const lines = objectWords.flatMap(([name, summary]) => [
    `${name.toUpperCase()} <key>`,
    `    ${summary}.`,
  ]);
  const first = "OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:";
  const text = [first, ...lines, "HELP", "    Prints this help."];
  reply.array(text.length);
  for (const line of text) reply.simple(line);
}
