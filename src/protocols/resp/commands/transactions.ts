/**
 * Implements the two kinds of transactions:
 *
 *   BEGIN … COMMIT   interactive: reads see a snapshot plus own writes; COMMIT detects conflicts
 *   MULTI … EXEC     as in Redis: queued commands run atomically unless a watched key has changed
 *
 * Both kinds support keys, ordered maps, namespaces and events. Both can have a token, with which
 * COMMIT TOKEN later reports on any connection whether the transaction was committed.
 */
import { isCronosError } from "../../../base/errors.ts";
import type { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Session, TransactionControl } from "../../../engine/sessions/session.ts";
import { WATCHED_KEYS_PER_SLICE } from "../../../engine/sessions/session-watches.ts";
import { checkCommitToken, recordTokenCommitted } from "../../../models/commits/commit-tokens.ts";
import { versionOfCommitStamp } from "../../../shard/stamps.ts";
import type { RespClient } from "../command.ts";
import { MultiQueue } from "../multi-queue.ts";
import { errorReplyText, ReplyError, syntaxError, TransactionAbortError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineCommands } from "./arguments.ts";

const noTransactionError = "TRANSACTION there is no transaction in progress.";
const notDone = "NOT_COMMITTED Transaction with this token was not applied, and never will be";
const flags = ["noscript", "loading", "stale", "fast"] as const;

export const transactionCommands = defineCommands(
  { group: "transactions", flags },
  {
    BEGIN: {
      arity: -1,
      since: "0.1.0",
      summary: "Starts an interactive transaction; EXCLUSIVE blocks the writes of other clients",
      run: begin,
    },
    COMMIT: {
      arity: -1,
      since: "0.1.0",
      summary: "Commits the transaction; NOT_COMMITTED if something it read has changed",
      run: commit,
    },
    ROLLBACK: {
      arity: 1,
      since: "0.1.0",
      summary: "Rolls the transaction back",
      run: rollback,
    },
    SNAPSHOTREAD: {
      route: "all",
      arity: 2,
      since: "0.1.0",
      summary: "ON: reads of the transaction are not checked at COMMIT",
      run: snapshotRead,
    },
    GETREADVERSION: {
      route: "map",
      arity: 1,
      since: "0.1.0",
      summary: "Index of the newest record that the transaction, or the next read, sees",
      run: ({ session }, _args, reply) => reply.integer(session.readVersion),
    },
    GETAPPROXIMATESIZE: {
      route: "all",
      arity: 1,
      since: "0.1.0",
      summary: "Bytes of the transaction's writes and read set",
      run: ({ session }, _args, reply) => {
        if (session.transaction === undefined) throw new ReplyError(noTransactionError);
        reply.integer(session.transaction.approximateSize);
      },
    },
    multi: {
      arity: 1,
      since: "1.2.0",
      summary: "Starts queueing commands",
      run: (client, _args, reply) => {
        if (client.queue !== undefined) throw new ReplyError("ERR MULTI calls can not be nested");
        client.queue = new MultiQueue();
        reply.ok();
      },
    },
    exec: {
      arity: 1,
      flags: ["noscript", "loading", "stale"],
      since: "1.2.0",
      summary: "Runs the queued commands atomically, unless a watched key has changed",
      run: exec,
    },
    discard: {
      arity: 1,
      since: "2.0.0",
      summary: "Discards the queued commands",
      run: (client, _args, reply) => {
        if (client.queue === undefined) throw new ReplyError("ERR DISCARD without MULTI");
        client.queue = undefined;
        client.session.unwatch();
        reply.ok();
      },
    },
    watch: {
      arity: -2,
      keys: { first: 1, last: -1, step: 1 },
      since: "2.2.0",
      summary: "Makes the next EXEC fail if one of the keys changes before it",
      run: watch,
    },
    unwatch: {
      arity: 1,
      since: "2.2.0",
      summary: "Stops watching all keys",
      run: ({ session }, _args, reply) => {
        session.unwatch();
        reply.ok();
      },
    },
  },
);

function begin(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { session } = client;
  if (session.transaction !== undefined && session.transaction.endedBy === undefined) {
    throw new ReplyError("TRANSACTION there is already a transaction in progress.");
  }
  const begun = transactionsOf(client).begin(isExclusive(args));
  client.hasFailedBegin = false;
  if (begun !== undefined) return begun.then(() => reply.ok());
  reply.ok();
  return undefined;
}

function transactionsOf({ router, session }: RespClient): TransactionControl {
  return router?.transactions ?? session;
}

function isExclusive(args: readonly Buffer[]): boolean {
  if (args.length === 0) return false;
  if (args.length > 1 || String(args[0]).toUpperCase() !== "EXCLUSIVE") throw syntaxError();
  return true;
}

/**
 * Commits the open transaction. Inside MULTI, COMMIT TOKEN sets the token of EXEC instead. Outside
 * any transaction, it reports the outcome for the token.
 */
function commit(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { session } = client;
  const { token, returning } = commitOptions(args);
  const { transaction } = session;
  if (session.isAtomic) {
    const versionstamp = storeExecToken(session, token);
    writeCommitReply(reply, returning, versionstamp);
    return undefined;
  }
  client.hasFailedBegin = false;
  if (transaction !== undefined) {
    return transactionsOf(client)
      .commit(transaction, token)
      .then(
        (position) => writeCommitReply(reply, returning, position?.stamp),
        (error: unknown) => {
          if (!isCronosError(error, "CONFLICT")) throw error;
          throw new ReplyError(`NOT_COMMITTED ${notCommitted(error)}`);
        },
      );
  }
  if (token === undefined) throw new ReplyError(noTransactionError);
  return transactionsOf(client)
    .outcomeOf(token)
    .then(({ stamp }) => {
      if (stamp === undefined) throw new ReplyError(notDone);
      writeCommitReply(reply, returning, stamp);
    });
}

/** Stores the commit token of the running EXEC. A failure aborts the whole transaction. */
function storeExecToken(session: Session, token: Key | undefined): Uint8Array {
  try {
    if (token === undefined) throw syntaxError();
    if (session.transaction !== undefined) {
      throw new ReplyError("ERR COMMIT TOKEN inside MULTI is not allowed within a transaction");
    }
    return session.write((tx) => recordTokenCommitted(tx, token));
  } catch (error) {
    throw new TransactionAbortError(errorReplyText(error));
  }
}

/** Writes the reply to a successful COMMIT. `stamp` is undefined if nothing was written. */
function writeCommitReply(
  reply: ReplyWriter,
  returning: Returning | undefined,
  versionstamp: Uint8Array | undefined,
): void {
  if (returning === undefined) reply.ok();
  else if (returning === "COMMITTED-VERSION") {
    reply.integer(versionstamp === undefined ? -1 : versionOfCommitStamp(versionstamp));
  } else if (versionstamp === undefined) reply.null();
  else reply.bulk(versionstamp);
}

function rollback(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const { session } = client;
  if (session.transaction !== undefined) transactionsOf(client).rollback(session.transaction);
  else if (client.hasFailedBegin !== true) throw new ReplyError(noTransactionError);
  client.hasFailedBegin = false;
  reply.ok();
}

function snapshotRead(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const word = (args[0] as Buffer).toString("latin1");
  const mode = word.toUpperCase();
  if (mode !== "ON" && mode !== "OFF") {
    throw new ReplyError(`ERR illegal argument for SNAPSHOTREAD: '${word}'`);
  }
  client.session.snapshotReads = mode === "ON";
  reply.ok();
}

/** Runs the queue as one atomic operation, which is one record of the log. */
function exec(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const { queue, session } = client;
  if (!(queue instanceof MultiQueue)) throw new ReplyError("ERR EXEC without MULTI");
  client.queue = undefined;
  if (queue.isRefused) {
    session.unwatch();
    throw new ReplyError("EXECABORT Transaction discarded because of previous errors.");
  }
  const before = reply.length;
  const { namespaceName } = session;
  try {
    session.atomically(() => {
      if (session.watchedChanged()) reply.nullArray();
      else queue.run(client, reply);
    });
  } catch (error) {
    reply.rewind(before);
    // Undo namespace switches, or the client's retry would start in the wrong namespace.
    if (session.namespaceName !== namespaceName) session.enterNamespace(namespaceName);
    throw error;
  } finally {
    session.unwatch();
  }
}

function watch(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { session } = client;
  if (client.queue !== undefined) throw new ReplyError("ERR WATCH inside MULTI is not allowed");
  const keys = args.map((key) => key.toString("latin1"));
  if (keys.length > WATCHED_KEYS_PER_SLICE)
    return session.watchInSlices(keys).then(() => reply.ok());
  const ready = session.watchable(keys);
  if (ready !== undefined) return ready.then(() => start());
  start();
  return undefined;

  function start(): void {
    session.watch(keys);
    reply.ok();
  }
}

type Returning = "COMMITTED-VERSION" | "VERSIONSTAMP";

interface CommitOptions {
  readonly token?: Key;
  readonly returning?: Returning;
}

function commitOptions(args: readonly Buffer[]): CommitOptions {
  let options: CommitOptions = {};
  for (let at = 0; at < args.length; at += 2) {
    const name = String(args[at]).toUpperCase();
    const value = args[at + 1];
    if (value === undefined) throw syntaxError();
    if (name === "TOKEN" && options.token === undefined) {
      const token = keyFromBytes(value);
      checkCommitToken(token);
      options = { ...options, token };
    } else if (name === "RETURNING" && options.returning === undefined) {
      options = { ...options, returning: returningOf(value) };
    } else {
      throw syntaxError();
    }
  }
  return options;
}

function returningOf(value: Buffer): Returning {
  const word = value.toString("latin1").toUpperCase();
  if (word === "COMMITTED-VERSION" || word === "VERSIONSTAMP") return word;
  throw syntaxError();
}

/** Returns the message for a failed commit, with advice if retrying will not help. */
function notCommitted({ message, details }: CronosError): string {
  if (details["reason"] === "lost" || details["reason"] === "void") return message;
  if (details["reason"] === "too-old") {
    return (
      "Transaction too old: too much was written since BEGIN to check it. Make it shorter, or " +
      "leave its reads out of the check with SNAPSHOTREAD ON"
    );
  }
  const name = String(details["name"]);
  return `Transaction not committed due to conflict with another transaction: ${name}`;
}
