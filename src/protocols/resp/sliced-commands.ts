/** Runs the commands whose cost grows with the data in time slices. See docs/design/large-keys.md. */
import { must } from "../../base/assert.ts";
import { keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { finishSteps, forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { runSlice, runInSlices } from "../../ports/run-slice.ts";
import type { SlicedKeyWrite } from "../../engine/keys/sliced-key-writer.ts";
import { connectionClosedError } from "../../engine/sessions/call-context.ts";
import { readKeysInSlices } from "../../engine/sessions/sliced-read.ts";
import type { KeyRead } from "../../engine/sessions/sliced-read.ts";
import { writeKeysAtOnce, writeKeysInSlices } from "../../engine/sessions/sliced-write.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { KeyStepRunner } from "../../sharding/keys/deferred-steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { keyArgumentAt } from "./commands/arguments.ts";
import { commandKeys } from "./command-keys.ts";
import {
  isUndeclaredWrite,
  mayWriteOrPublish,
  waitUntilCommandMayStart,
  waitUntilWritesAllowed,
} from "./command-writes.ts";
import type { CommandHandler, ParsedCommand, RespClient } from "./command.ts";
import { ReplyWriter } from "./reply-writer.ts";
import type { ReplyMap, ReplyValue } from "./reply-writer.ts";

/** Writes the reply to a command. It returns steps if the reply can be long. */
export type SteppedReply = (reply: ReplyWriter) => Steps<void> | void;

const FEW_ARGUMENTS_MAX = 256;
const SMALL_ARGUMENT_BYTES_MAX = 1_024;

export interface CommandWrite<T> extends SlicedKeyWrite<T> {
  /** Whether the arguments show that one slice is enough. Such a write skips the preparation for pauses. */
  readonly isShort?: boolean;
}

export function readInSlices(
  client: RespClient,
  reply: ReplyWriter,
  read: KeyRead<SteppedReply>,
): void | Promise<void> {
  return writeReply(client.session, reply, runSlicedRead(client, read));
}

/**
 * Returns the handler of a read. The generator function is created only once here, while one that
 * is created inside a handler costs microseconds per command (see base/steps.ts).
 */
export function slicedReadHandler(
  read: (view: ReadView, keys: KeyOperationContext, args: readonly Buffer[]) => Steps<SteppedReply>,
): CommandHandler {
  return (client, args, reply) => {
    return readInSlices(client, reply, (view, keys) => read(view, keys, args));
  };
}

/** Returns a promise only if the read needs more than one slice. */
export function runSlicedRead<T>(client: RespClient, read: KeyRead<T>): T | Promise<T> {
  const { session, isInForwardedExec, runKeySteps } = client;
  if (runKeySteps !== undefined) return runKeySteps(read);
  // The reads of an EXEC would add up their pauses while it holds locks.
  if (isInForwardedExec === true) return finishSteps(read(session.view(), session.keys()));
  const result = readKeysInSlices(session, read);
  if (result instanceof Promise) client.tracking?.readPaused();
  return result;
}

/** Runs a write whose reply can be long. */
export function writeAndReplyInSlices(
  client: RespClient,
  reply: ReplyWriter,
  write: CommandWrite<SteppedReply>,
): void | Promise<void> {
  return writeReply(client.session, reply, runSlicedWrite(client, write));
}

/** Returns a promise only if the write needs more than one slice. */
export function runSlicedWrite<T>(client: RespClient, write: CommandWrite<T>): T | Promise<T> {
  const { session } = client;
  if (client.runKeySteps !== undefined)
    return client.runKeySteps((tx, keys) => write.steps(tx, keys));
  if (write.isShort === true || client.isInForwardedExec === true)
    return writeKeysAtOnce(session, write);
  return writeKeysInSlices(session, write, {
    room: () => waitUntilWritesAllowed(client),
    wasBlocked: client.cancelWait !== undefined,
  });
}

/** Runs a handler on rows fetched from several shards, and passes its steps to `runSteps`. */
export function withKeyStepRunner<T>(client: RespClient, runSteps: KeyStepRunner, run: () => T): T {
  client.runKeySteps = runSteps;
  try {
    return run();
  } finally {
    client.runKeySteps = undefined;
  }
}

/** Whether a command whose cost depends only on its arguments ends within one slice. */
export function isSmallRequest(args: readonly Buffer[]): boolean {
  return (
    args.length <= FEW_ARGUMENTS_MAX &&
    args.every(({ length }) => length <= SMALL_ARGUMENT_BYTES_MAX)
  );
}

/** Returns every `stride`th argument as a key. They are converted only as they are used. */
export function keyArguments(args: readonly Buffer[], stride = 1): SlicedKeyWrite<unknown>["keys"] {
  return new KeyArguments(args, stride);
}

class KeyArguments {
  readonly #args: readonly Buffer[];
  readonly #stride: number;

  constructor(args: readonly Buffer[], stride: number) {
    this.#args = args;
    this.#stride = stride;
  }

  get length(): number {
    return this.#args.length / this.#stride;
  }

  *[Symbol.iterator](): Iterator<Key> {
    for (let at = 0; at < this.#args.length; at += this.#stride)
      yield keyArgumentAt(this.#args, at);
  }
}

/** Encodes the reply in slices if `answer` is a promise. */
export function writeReply(
  session: RespClient["session"],
  reply: ReplyWriter,
  answer: SteppedReply | Promise<SteppedReply>,
): void | Promise<void> {
  if (answer instanceof Promise) return replyInSlices(session, reply, answer);
  const steps = answer(reply);
  return steps === undefined ? undefined : finishSteps(steps);
}

/** Writes the reply to a command that uses no stored data, and whose cost grows with its arguments. */
export function replyToArguments(
  { session, isInForwardedExec }: RespClient,
  reply: ReplyWriter,
  { args, answer }: { readonly args: readonly Buffer[]; readonly answer: SteppedReply },
): void | Promise<void> {
  const mayPause =
    args.length > FEW_ARGUMENTS_MAX && !session.isAtomic && isInForwardedExec !== true;
  return writeReply(session, reply, mayPause ? Promise.resolve(answer) : answer);
}

async function replyInSlices(
  session: RespClient["session"],
  reply: ReplyWriter,
  answer: Promise<SteppedReply>,
): Promise<void> {
  const clock = session.sliceClock;
  const nextSlice = schedulerOf(clock).join();
  // The connection may send what `reply` contains at any pause, so it gets only the whole reply.
  const whole = new ReplyWriter();
  whole.version = reply.version;
  const steps = (await answer)(whole);
  if (steps !== undefined) {
    do await nextSlice();
    while (runSlice(steps, clock).done !== true);
  }
  reply.raw(must(whole.take()));
}

/** Runs steps that do not read the store. Returns a promise only if they need several slices. */
export function computeInSlices<T>(
  { session, isInForwardedExec }: RespClient,
  steps: Steps<T>,
): T | Promise<T> {
  if (session.isAtomic || isInForwardedExec === true) return finishSteps(steps);
  const step = runSlice(steps, session.sliceClock);
  return step.done === true ? step.value : runInSlices(steps, session.sliceClock);
}

/** Writes the items of an array or a set. */
export function writeBinaries(reply: ReplyWriter, texts: readonly Key[]): Steps<void> {
  return forEachInSteps(texts, (text) => {
    reply.binary(text);
    return text.length;
  });
}

/** Returns the reply that is an array with one element for each item. */
export function arrayReply<T>(
  items: readonly T[],
  write: (reply: ReplyWriter, item: T) => void,
): SteppedReply {
  return (reply) => {
    reply.array(items.length);
    return forEachInSteps(items, (item) => {
      const before = reply.length;
      write(reply, item);
      return reply.length - before;
    });
  };
}

/** Returns the reply that ReplyWriter.value() writes. */
export function valueReply(value: ReplyValue): SteppedReply {
  return (reply) => writeValues(reply, [value], new StepMeter());
}

function* writeValues(
  reply: ReplyWriter,
  values: readonly ReplyValue[],
  meter: StepMeter,
): Steps<void> {
  for (const value of values) {
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) {
      const before = reply.length;
      reply.value(value);
      if (meter.add(reply.length - before)) yield;
    } else if (Array.isArray(value)) {
      reply.array(value.length);
      yield* writeValues(reply, value, meter);
    } else {
      const isMap = Symbol.iterator in value;
      const entries = isMap ? [...(value as ReplyMap)] : Object.entries(value);
      reply.map(entries.length);
      for (const entry of entries) yield* writeValues(reply, entry, meter);
    }
  }
}

/** Returns the reply that is an array of these values. */
export function bulksReply(values: readonly (Uint8Array | undefined)[]): SteppedReply {
  return arrayReply(values, (reply, value) => reply.bulkOrNull(value));
}

/** Runs a write, and passes its result to `answer`. */
export function writeInSlices<T>(
  client: RespClient,
  write: CommandWrite<T>,
  answer: (result: T) => void,
): void | Promise<void> {
  const result = runSlicedWrite(client, write);
  return result instanceof Promise ? result.then(answer) : answer(result);
}

/** The keys that are compared with those of the sliced writes in one slice. */
const COMPARED_KEYS_MAX = 2_000;
/** The commands with more keys that have had their wait. They are not compared a second time. */
const comparedInSlices = new WeakSet<ParsedCommand>();
/** The commands that have waited for a reserved namespace, which they do only once. */
const waitedForNamespace = new WeakSet<ParsedCommand>();

/** Calls `retry` once the command's wait is over. */
export type CommandWait = (retry: () => void | Promise<void>) => Promise<void>;

/**
 * Returns a wait if the command may change a key that a sliced write is using, which would make
 * that write start again, or data that a transaction has reserved. A read waits while the blocked
 * clients of its keys are served. A transaction does not wait, because it may hold locks that the
 * other one needs.
 */
export function waitForSlicedWrites(
  client: RespClient,
  command: ParsedCommand,
): CommandWait | undefined {
  const { slicedWriter, context } = client.session;
  return slicedWriter.isIdle || !context.isAutocommit ? undefined : waitForKeys(client, command);
}

function waitForKeys(client: RespClient, command: ParsedCommand): CommandWait | undefined {
  const { session, queue } = client;
  const { slicedWriter, context } = session;
  const space = tryOrUndefined(() => session.keys().space);
  if (space === undefined || comparedInSlices.delete(command)) return undefined;
  const commands = command.spec.name === "exec" ? (queue?.commands ?? []) : [command];
  const isUndeclared = commands.some((each) => isUndeclaredWrite(each, each !== command));
  const reserved =
    isUndeclared && !waitedForNamespace.has(command) ? context.whenNamespaceFree() : undefined;
  if (reserved !== undefined) waitedForNamespace.add(command);
  const { turns } = slicedWriter;
  const written = keysOfCommands(commands.filter(mayChangeKeys));
  const read = turns.isServingBlockedClient
    ? keysOfCommands(commands.filter((each) => !mayChangeKeys(each)))
    : [];
  const rowsOf = (some: readonly Buffer[]) => some.map((key) => space.header(keyFromBytes(key)));
  const all = read.length === 0 ? written : written.concat(read);
  const waitInSlices = async (): Promise<void> => {
    const nextSlice = schedulerOf(session.sliceClock).join();
    for (let done = 0; done < all.length && !slicedWriter.isIdle; done += COMPARED_KEYS_MAX) {
      await nextSlice();
      await turns.whenFree(rowsOf(all.slice(done, done + COMPARED_KEYS_MAX)));
    }
    comparedInSlices.add(command);
  };
  const ready = async (): Promise<void> => {
    await waitUntilCommandMayStart(client, command);
    if (context.isAbandoned) throw connectionClosedError();
  };
  const busy = reserved ?? (all.length > COMPARED_KEYS_MAX ? waitInSlices() : undefined);
  if (busy !== undefined) return (retry) => busy.then(ready).then(retry);
  const request = { rows: rowsOf(written), readRows: rowsOf(read), ready };
  return turns.mustWait(request) ? (retry) => turns.inTurn(request, retry) : undefined;
}

function mayChangeKeys(command: ParsedCommand): boolean {
  return mayWriteOrPublish(command) || command.spec.group === "scripting";
}

function keysOfCommands(commands: readonly ParsedCommand[]): readonly Buffer[] {
  const keys = commands.map(({ spec, args }) => commandKeys(spec, args));
  return keys.length === 1 ? must(keys[0]) : keys.flat();
}
