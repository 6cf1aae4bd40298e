/** Resolves the first two arguments of EVAL, EVALSHA, FCALL and their read-only forms. */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { CompiledLuaScript } from "../../../engine/scripts/script.ts";
import type { RespClient } from "../command.ts";
import { parseIntegerAt, keyArgumentAt } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";

/** Returns the script and its number of keys. Errors are detected in the same order as in Redis. */
export function findScript(
  {
    session,
    server: {
      engine: { scripts },
    },
  }: RespClient,
  command: string,
  args: readonly Buffer[],
): { readonly script: CompiledLuaScript; readonly count: number } {
  if (command.startsWith("fcall")) {
    const script = scripts.functions.find(session, keyArgumentAt(args, 0));
    if (script === undefined) throw new ReplyError("ERR Function not found");
    const count = tryOrUndefined(() => parseIntegerAt(args, 1));
    if (count === undefined) throw new ReplyError("ERR Bad number of keys provided");
    return { script, count: checkedCount(count, args) };
  }
  const count = checkedCount(parseIntegerAt(args, 1), args);
  const script = command.startsWith("evalsha")
    ? scripts.find(session, keyArgumentAt(args, 0).toLowerCase())
    : scripts.compile(session, keyArgumentAt(args, 0));
  if (script === undefined) throw new ReplyError("NOSCRIPT No matching script. Please use EVAL.");
  return { script, count };
}

function checkedCount(count: number, args: readonly Buffer[]): number {
  if (count < 0) throw new ReplyError("ERR Number of keys can't be negative");
  if (count <= args.length - 2) return count;
  throw new ReplyError("ERR Number of keys can't be greater than number of args");
}
