/**
 * The entry points of `cronosdb shell` and the built-in subcommands. Each returns the exit status.
 */
import { NoConnection } from "../no-connection.ts";
import { statuses, statusOf } from "./failures.ts";
import type { Machine } from "./machine.ts";
import { runWord } from "./run-word.ts";
import { Session } from "./session.ts";
import type { SessionOptions } from "./session.ts";
import { failureText } from "./tell-failure.ts";
import type { Word } from "./words.ts";

export interface ShellOptions extends SessionOptions {
  /** The commands given with -c, which run instead of reading standard input. */
  readonly command?: readonly string[] | undefined;
}

export function startWord(
  machine: Machine,
  options: SessionOptions,
  { word, args }: { readonly word: Word; readonly args: readonly string[] },
): Promise<number> {
  return inSession(machine, options, (session) => {
    session.wordPrefix = "cronosdb ";
    return session.run((run) => runWord(run, word, args));
  });
}

export function startShell(machine: Machine, options: ShellOptions): Promise<number> {
  return inSession(machine, options, async (session) => {
    const { Interpreter } = await import("./interpreter.ts");
    const interpreter = new Interpreter();
    const { command } = options;
    session.isInputTaken = command === undefined;
    try {
      if (command === undefined && session.screen.hasPerson) {
        const { Prompt } = await import("./prompt.ts");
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
  machine: Machine,
  options: SessionOptions,
  use: (session: Session) => Promise<void>,
): Promise<number> {
  let session: Session | undefined;
  try {
    session = new Session(machine, options);
    await use(session);
    return statuses.ok;
  } catch (error) {
    const text = failureText(error, "set CRONOS_PASSWORD, or pass --user and --password-file");
    const isDefault = options.server === undefined && !machine.env["CRONOS_URL"];
    const isAbsent = error instanceof NoConnection && isDefault;
    const advice = isAbsent
      ? "\nStart a server with: cronosdb. Or name another one in CRONOS_URL"
      : "";
    if (text !== "") machine.stderr.write(`cronosdb: ${text}${advice}\n`);
    return statusOf(error);
  } finally {
    session?.close();
  }
}
