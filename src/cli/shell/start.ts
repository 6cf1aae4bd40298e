/**
 * The entry points of `cronosdb shell` and the built-in subcommands. Each returns the exit status.
 */
import { ConnectionError } from "../connection-error.ts";
import { shellExitCodes, exitCodeOf } from "./failures.ts";
import type { ShellProcess } from "./shell-process.ts";
import { runBuiltin } from "./run-builtin.ts";
import { ShellSession } from "./session.ts";
import type { SessionOptions } from "./session.ts";
import { formatShellError } from "./format-shell-error.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";

export interface ShellOptions extends SessionOptions {
  /** The commands given with -c, which run instead of reading standard input. */
  readonly command?: readonly string[] | undefined;
}

export function runBuiltinInNewSession(
  machine: ShellProcess,
  options: SessionOptions,
  { word, args }: { readonly word: BuiltinCommand; readonly args: readonly string[] },
): Promise<number> {
  return inSession(machine, options, (session) => {
    session.commandPrefix = "cronosdb ";
    return session.run((run) => runBuiltin(run, word, args));
  });
}

export function startShell(machine: ShellProcess, options: ShellOptions): Promise<number> {
  return inSession(machine, options, async (session) => {
    const { Interpreter } = await import("./interpreter.ts");
    const interpreter = new Interpreter();
    const { command } = options;
    session.isInputTaken = command === undefined;
    try {
      if (command === undefined && session.screen.isInteractive) {
        const { ShellRepl: Prompt } = await import("./shell-repl.ts");
        await new Prompt(session, interpreter).run();
        if (interpreter.redis.transaction)
          session.screen.note("The open transaction is rolled back");
        return;
      }
      await interpreter.runInput(session, command);
    } finally {
      interpreter.redis.close();
    }
  });
}

async function inSession(
  machine: ShellProcess,
  options: SessionOptions,
  use: (session: ShellSession) => Promise<void>,
): Promise<number> {
  let session: ShellSession | undefined;
  try {
    session = new ShellSession(machine, options);
    await use(session);
    return shellExitCodes.ok;
  } catch (error) {
    const text = formatShellError(error, "set CRONOS_PASSWORD, or pass --user and --password-file");
    const isDefault = options.server === undefined && !machine.env["CRONOS_URL"];
    const isAbsent = error instanceof ConnectionError && isDefault;
    const advice = isAbsent
      ? "\nStart a server with: cronosdb. Or name another one in CRONOS_URL"
      : "";
    if (text !== "") machine.stderr.write(`cronosdb: ${text}${advice}\n`);
    return exitCodeOf(error);
  } finally {
    session?.close();
  }
}
