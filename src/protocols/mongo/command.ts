/**
 * What a command of MongoDB's protocol is made of. The commands are in commands/, the table of all
 * in commands.ts, and what comes before each of them in dispatch.ts.
 */
import type { Timestamp } from "../../bson/types.ts";
import type { MaybePromise, Once } from "../../engine/documents/documents-api.ts";
import type { Arguments, Operation, Place } from "../../engine/operations/operation.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import type { MongoClient } from "./client.ts";
import type { Answer } from "./request/answer.ts";
import type { CommandArguments } from "./request/arguments.ts";
import type { ClientSession } from "./sessions/client-session.ts";

/** A running command. */
export interface Call {
  readonly client: MongoClient;
  readonly args: CommandArguments;
  /** In the command's database, and in its transaction if it has one. */
  readonly context: CallContext;
  /** The client's session, if the command is part of a transaction. */
  readonly transaction: ClientSession | undefined;
  /** The write may be sent again. Each of its statements is named by its place: statementOnce(). */
  readonly once?: Omit<Once, "statement"> | undefined;
  /** Of a read with the concern "snapshot": what its answer is to tell as atClusterTime. */
  readonly snapshotTime?: Timestamp | undefined;
  /** All that there are. */
  readonly commands: CommandLookup;
}

export interface CommandLookup {
  readonly all: readonly MongoCommand[];
  /** By its exact name. */
  find(name: string): MongoCommand | undefined;
}

/** An operation that a command runs. */
export interface OperationCall extends Place {
  readonly operation: Pick<Operation, "needs" | "writes">;
  readonly args?: Arguments;
}

export type Decode = (call: Call) => readonly OperationCall[];

export interface MongoCommand {
  readonly name: string;
  /** Other spellings. */
  readonly aliases?: readonly string[];
  /** Its arguments, beside those that every command may have; absent: any. */
  readonly takes?: readonly string[];
  /** What it runs. Commands that run none are for everybody ("login"), or for any "user". */
  readonly operations: "login" | "user" | Decode;
  /** It may be part of a transaction. */
  readonly inTransaction?: true;
  /** The read concern may be "snapshot". */
  readonly readsSnapshots?: true;
  /** commitTransaction and abortTransaction. */
  readonly endsTransaction?: true;
  /** The same txnNumber again gives the same answer. */
  readonly isRetryable?: true;
  readonly run: (call: Call) => MaybePromise<Answer>;
}

export type CommandRow = Omit<MongoCommand, "name">;
export type CommandRows = Readonly<Record<string, CommandRow>>;
