/**
 * The types that define a MongoDB command. The commands are in commands/, their table is in
 * commands.ts, and the checks that precede every command are in dispatch.ts.
 */
import type { Timestamp } from "../../bson/types.ts";
import type { MaybePromise, RetryableWriteAttempt } from "../../engine/documents/documents-api.ts";
import type {
  OperationArguments,
  OperationDefinition,
  OperationScope,
} from "../../engine/operations/operation.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { MongoClient } from "./client.ts";
import type { CommandReply } from "./request/reply.ts";
import type { CommandArguments } from "./request/arguments.ts";
import type { ClientSession } from "./sessions/client-session.ts";

/** A running command. */
export interface CommandCall {
  readonly client: MongoClient;
  readonly args: CommandArguments;
  /** The engine context for the command's database and, if there is one, its transaction. */
  readonly context: SessionCallContext;
  /** The client's session, if the command is part of a transaction. */
  readonly transaction: ClientSession | undefined;
  /** The identity of a retryable write. retryableStatementId() adds the index of each statement. */
  readonly once?: Omit<RetryableWriteAttempt, "statement"> | undefined;
  /** The atClusterTime to return, if the read concern is "snapshot". */
  readonly snapshotTime?: Timestamp | undefined;
  /** The table of all commands. */
  readonly commands: CommandLookup;
}

export interface CommandLookup {
  readonly all: readonly MongoCommand[];
  /** Looks up a command by its case-sensitive name or alias. */
  find(name: string): MongoCommand | undefined;
}

/** An operation that a command runs. */
export interface ScopedOperation extends OperationScope {
  readonly operation: Pick<OperationDefinition, "needs" | "writes">;
  readonly args?: OperationArguments;
}

export interface CommandOperationsResolver {
  (call: CommandCall): readonly ScopedOperation[];
  /** The operation on the collection that the command names. It decides where the command runs. */
  readonly row?: OperationDefinition;
}

export interface MongoCommand {
  readonly name: string;
  /** Alternative spellings of the command's name. */
  readonly aliases?: readonly string[];
  /**
   * The arguments that the command accepts besides the generic ones. If omitted, it accepts any.
   */
  readonly takes?: readonly string[];
  /**
   * Returns the operations to check permissions for. Alternatively, "login" allows every client and
   * "user" allows every logged-in user.
   */
  readonly operations: "login" | "user" | CommandOperationsResolver;
  /** Whether the command is allowed in a transaction. */
  readonly inTransaction?: true;
  /** Whether the command supports the read concern "snapshot". */
  readonly readsSnapshots?: true;
  /** Whether the command is commitTransaction or abortTransaction. */
  readonly endsTransaction?: true;
  /**
   * Whether the command is a retryable write, for which repeating a txnNumber returns the original
   * reply.
   */
  readonly isRetryable?: true;
  /** Returns the process that has the cursor or operation on which the command works. */
  readonly processOf?: (args: CommandArguments) => number | undefined;
  /** The argument that lists statements, each of which is a call to the collection's shard. */
  readonly statements?: string;
  /** Whether the command runs on the meta shard even if its transaction runs elsewhere. */
  readonly changesCatalog?: true;
  readonly run: (call: CommandCall) => MaybePromise<CommandReply>;
}

export type CommandDefinition = Omit<MongoCommand, "name">;
export type CommandDefinitions = Readonly<Record<string, CommandDefinition>>;
