/**
 * Provides helpers that define command families and convert arguments to the types of the models.
 */
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import type { Key } from "../../../base/key.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { parseInt64 } from "../../../models/keys/numbers.ts";
import type { CommandFlag, CommandHandler, CommandSpec, KeyPositions } from "../command.ts";
import { ReplyError } from "../reply-error.ts";

interface CommandFields extends Omit<CommandSpec, "name" | "keys" | "handler"> {
  readonly keys?: KeyPositions | "none";
  readonly run: CommandHandler;
}

/**
 * The definition of one command in a family. It may omit or override the family's shared fields.
 */
export type CommandDefinition<Shared extends keyof CommandFields> = Omit<CommandFields, Shared> &
  Partial<CommandFields>;

export const fastReadFlags: readonly CommandFlag[] = ["readonly", "fast"];
export const slowReadFlags: readonly CommandFlag[] = ["readonly"];
export const fastWriteFlags: readonly CommandFlag[] = ["write", "denyoom", "fast"];
export const slowWriteFlags: readonly CommandFlag[] = ["write", "denyoom"];
/** The flags of fast writes that need no additional space. */
export const fastRemoveFlags: readonly CommandFlag[] = ["write", "fast"];
export const slowRemoveFlags: readonly CommandFlag[] = ["write"];

export const firstKeyPositions: KeyPositions = { first: 1, last: 1, step: 1 };
export const firstTwoKeyPositions: KeyPositions = { first: 1, last: 2, step: 1 };
export const allKeyPositions: KeyPositions = { first: 1, last: -1, step: 1 };
export const alternatingKeyPositions: KeyPositions = { first: 1, last: -1, step: 2 };

/** Builds commands from the fields that they share, and a row for each name. */
export function defineCommands<Shared extends keyof CommandFields>(
  shared: Pick<CommandFields, Shared>,
  rows: Readonly<Record<string, CommandDefinition<NoInfer<Shared>>>>,
): readonly CommandSpec[] {
  return Object.entries(rows).map(([name, row]) => {
    const { run, keys = "none", arity, flags, ...rest } = { ...shared, ...row } as CommandFields;
    return { name, arity, flags, handler: run, ...(keys === "none" ? {} : { keys }), ...rest };
  });
}

/** Returns the argument at index `at` as a key. The arity check must guarantee that it exists. */
export function keyArgumentAt(args: readonly Buffer[], at: number): Key {
  const bytes = args[at] as Buffer;
  return decodeLatin1(bytes, 0, bytes.length);
}

/** Returns the argument at index `at`. The arity check must guarantee that it exists. */
export function argumentAt(args: readonly Buffer[], at: number): Buffer {
  return args[at] as Buffer;
}

/** Returns the arguments from index `from` onward as keys. */
export function keyArgumentsFrom(args: readonly Buffer[], from: number): Key[] {
  const keys: Key[] = [];
  for (let at = from; at < args.length; at++) keys.push(keyArgumentAt(args, at));
  return keys;
}

/** Calls `parse` with the index of each pair of arguments from index `from` onward, in steps. */
export function parsePairsInSteps<T>(
  args: readonly Buffer[],
  from: number,
  parse: (args: readonly Buffer[], at: number) => T,
): Steps<T[]> {
  return mapInSteps(pairIndexes(from, args.length), (at) => parse(args, at));
}

function* pairIndexes(from: number, end: number): Generator<number> {
  for (let at = from; at < end; at += 2) yield at;
}

/** Parses a 64-bit integer, or throws "value is not an integer or out of range". */
export function parseInt64At(args: readonly Buffer[], at: number): bigint {
  return parseInt64(argumentAt(args, at));
}

/**
 * Parses a 64-bit integer as a number. Rounding above 2^53 is harmless for positions and lengths.
 */
export function parseIntegerAt(args: readonly Buffer[], at: number): number {
  return Number(parseInt64(argumentAt(args, at)));
}

/** Parses an integer of at least `lowest`. Any invalid argument throws the message `error`. */
export function parseIntegerWithMinimum(
  args: readonly Buffer[],
  at: number,
  { lowest, error }: { readonly lowest: number; readonly error: string },
): number {
  const value = Number(parseInt64(argumentAt(args, at), error));
  if (value < lowest) throw new ReplyError(error);
  return value;
}

/** Parses a 32-bit signed integer. */
export function parseInt32At(args: readonly Buffer[], at: number): number {
  const value = parseIntegerAt(args, at);
  if (value !== (value | 0)) throw outOfRangeError(-0x80000000, 0x7fffffff);
  return value;
}

/** Returns Redis' error for an integer that is out of range. */
export function outOfRangeError(lowest: number | bigint, highest: number | bigint): ReplyError {
  return new ReplyError(`ERR value is out of range, value must between ${lowest} and ${highest}`);
}

/** Whether the argument equals the upper-case keyword `word`, ignoring case. */
export function isKeyword(argument: Buffer | undefined, word: string): boolean {
  if (argument === undefined || argument.length !== word.length) return false;
  for (let at = 0; at < word.length; at++) {
    const byte = argument[at] as number;
    const capital = byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte;
    if (capital !== word.charCodeAt(at)) return false;
  }
  return true;
}

/** Returns the argument in upper case, for comparison with keywords. */
export function upperCaseArgumentAt(args: readonly Buffer[], at: number): string {
  return keyArgumentAt(args, at).toUpperCase();
}
