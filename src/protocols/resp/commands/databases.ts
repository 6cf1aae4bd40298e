/** Implements MOVE, COPY and SWAPDB, which can use two numbered databases. */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { SlicedKeyWrite } from "../../../engine/keys/sliced-key-writer.ts";
import { copyKey, moveKeyToNamespace } from "../../../models/keys/generic.ts";
import { swapNamespaceKeys } from "../../../models/keys/swap-keys.ts";
import { transactionBranchOf } from "../../../sharding/transactions/branch.ts";
import type { RespClient } from "../command.ts";
import { parseDatabaseIndexAt } from "../database-arguments.ts";
import { ReplyError, syntaxError, TransactionAbortError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { usesClientSideRouting } from "../routing/redirects.ts";
import {
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  parseInt32At,
  isKeyword,
  keyArgumentAt,
  fastRemoveFlags,
  slowWriteFlags,
} from "./arguments.ts";
import { writeInSlices } from "../sliced-commands.ts";

const sameObjects = "ERR source and destination objects are the same";

export const databaseCommands = defineCommands(
  { group: "generic" },
  {
    move: {
      arity: 3,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Moves a key to another database",
      keys: firstKeyPositions,
      findDatabase: (args) => parseDatabaseIndexAt(args, 1),
      run: move,
    },
    copy: {
      arity: -3,
      flags: slowWriteFlags,
      since: "6.2.0",
      summary: "Copies a key",
      keys: firstTwoKeyPositions,
      findDatabase: (args) => copyOptions(args).database,
      run: copy,
    },
    swapdb: {
      route: "keyspace",
      group: "server",
      arity: 3,
      flags: fastRemoveFlags,
      since: "4.0.0",
      summary: "Exchanges the keys of two databases",
      // Require access to all keys, because ACL rules that deny FLUSHDB may predate SWAPDB.
      findRange: () => ({}),
      run: swap,
    },
  },
);

function move(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const database = parseDatabaseIndexAt(args, 1);
  const key = keyArgumentAt(args, 0);
  const into = () => client.session.keys().inDatabase(database);
  if (into() === client.session.keys()) throw new ReplyError(sameObjects);
  return writeInSlices(
    client,
    {
      keys: [key],
      alsoIn: into,
      steps: (tx, keys) => moveKeyToNamespace(tx, keys, { keys: into(), key }),
    },
    (isMoved) => reply.integer(isMoved ? 1 : 0),
  );
}

function copyOptions(args: readonly Buffer[]) {
  let replace = false;
  let database: number | undefined;
  for (let at = 2; at < args.length; at++) {
    if (isKeyword(args[at], "REPLACE")) replace = true;
    else if (isKeyword(args[at], "DB") && at + 1 < args.length)
      database = parseDatabaseIndexAt(args, ++at);
    else throw syntaxError();
  }
  return { replace, database };
}

function copy(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { replace, database } = copyOptions(args);
  const { session } = client;
  const into = () =>
    database === undefined ? session.keys() : session.keys().inDatabase(database);
  const from = keyArgumentAt(args, 0);
  const to = keyArgumentAt(args, 1);
  if (into() === session.keys() && from === to) throw new ReplyError(sameObjects);
  return writeInSlices(
    client,
    {
      keys: [from, to],
      alsoIn: into,
      steps: (tx, keys) => copyKey(tx, keys, { from, to, replace, into: into() }),
    },
    (isCopied) => reply.integer(isCopied ? 1 : 0),
  );
}

function swap(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  // Reject SWAPDB from a Redis Cluster client, whose commands reach only one shard.
  if (usesClientSideRouting(client))
    throw new ReplyError("ERR SWAPDB is not allowed in cluster mode");
  for (const [at, which] of ["first", "second"].entries()) {
    const isInteger = tryOrUndefined(() => parseInt32At(args, at)) !== undefined;
    if (!isInteger) throw new ReplyError(`ERR invalid ${which} DB index`);
  }
  const { session, server } = client;
  const first = parseDatabaseIndexAt(args, 0);
  const second = parseDatabaseIndexAt(args, 1);
  // Reject SWAPDB while hash slots move between shards. A move copies one database after another,
  // so it would miss swapped keys.
  if (
    server.engine.shards !== undefined &&
    transactionBranchOf(session).admission.routing.map.isMoving
  ) {
    throw new TransactionAbortError(
      "TRYAGAIN Cannot swap databases while slots move between shards",
    );
  }
  const write: SlicedKeyWrite<void> = {
    keys: [],
    usesOtherKeys: true,
    *steps(tx) {
      const keys = session.keys();
      yield* swapNamespaceKeys(tx, keys.inDatabase(first), keys.inDatabase(second));
      tx.onDurable(() => server.engine.keyspaceEvents.tracking.allChanged());
    },
  };
  return writeInSlices(client, write, () => reply.ok());
}
