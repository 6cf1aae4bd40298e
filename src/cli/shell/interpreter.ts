/**
 * Runs commands from the prompt and from scripts, and dispatches each to the handler for its
 * language.
 */
import { isError } from "../../base/any-realm.ts";
import { unreachable } from "../../base/assert.ts";
import { nearestName, correctObviousTypo } from "../../base/nearest-name.ts";
import { readSourceBytes, gunzipIfNeeded } from "../transfer/source-bytes.ts";
import { decodeSourceText } from "../transfer/source-text.ts";
import { readScriptCommands } from "./command-buffer.ts";
import { editInExternalEditor } from "./edit-text.ts";
import {
  OutputClosedError,
  ServerError,
  didYouMeanSuffix,
  UnknownCommandError,
  usageError,
} from "./failures.ts";
import { humanDuration } from "./human-readable.ts";
import { RedisCommandRunner } from "./redis-command-runner.ts";
import { runBuiltin } from "./run-builtin.ts";
import { fetchCommandNames } from "./server-names.ts";
import type { CommandContext, ShellSession } from "./session.ts";
import { metaCommandNamed } from "./meta-commands.ts";
import type { InterpreterOperations } from "./meta-commands.ts";
import { metaCommandsWithoutBackslash, influxqlVerbs, classifyLine } from "./statement.ts";
import type { ShellStatement } from "./statement.ts";
import { tokenize } from "./tokens.ts";
import { builtinCommands } from "./builtin-commands.ts";

/** The maximum nesting depth of scripts that include other scripts. */
const LEVELS_MAX = 8;

/** Runs one command of a script and supplies it with a `CommandContext`. */
type CommandRunner = (command: (run: CommandContext) => Promise<void>) => Promise<void>;

export class Interpreter implements InterpreterOperations {
  readonly redis = new RedisCommandRunner();
  /** The previous command, which \e opens in the editor. */
  lastCommand = "";
  #isOver = false;
  #level = 0;

  /** True once the user has run `exit`. */
  get isOver(): boolean {
    return this.#isOver;
  }

  async execute(run: CommandContext, text: string): Promise<void> {
    const statement = classifyLine(text);
    if (statement.kind === "nothing") return;
    if (statement.kind === "shell") {
      return metaCommandNamed(statement.name).run(run, statement.rest, this);
    }
    this.lastCommand = text;
    const begin = performance.now();
    await this.#send(run, statement);
    if (run.session.isTimed) run.screen.note(`Took ${humanDuration(performance.now() - begin)}`);
  }

  /** Runs the commands given with -c, or reads commands from standard input if there are none. */
  async runInput(session: ShellSession, commands: readonly string[] | undefined): Promise<void> {
    const lend: CommandRunner = (command) => session.run(command);
    if (commands === undefined) {
      await this.#runScript(
        decodeSourceText(gunzipIfNeeded(session.machine.stdin, "standard input")),
        "Line",
        lend,
      );
    }
    for (const text of commands ?? []) {
      if (!this.#isOver)
        await this.#runScript([text], text.includes("\n") ? "Line" : undefined, lend);
    }
    const { transaction } = this.redis;
    if (transaction === undefined) return;
    throw new ServerError(`The script ended inside its ${transaction}, which was rolled back`);
  }

  async runFile(run: CommandContext, file: string): Promise<void> {
    if (this.#level === LEVELS_MAX)
      throw usageError(`Scripts are nested more than ${LEVELS_MAX} levels deep`);
    const text = decodeSourceText(readSourceBytes(file));
    this.#level++;
    try {
      await this.#runScript(text, `${file}, line`, (command) => command(run));
    } finally {
      this.#level--;
    }
  }

  async editLast(run: CommandContext): Promise<void> {
    if (!run.screen.isInteractive) throw usageError("\\e needs a terminal");
    const text = await editInExternalEditor(run.session, this.lastCommand);
    await run.screen.print([text.trimEnd()], "dim");
    await this.#runScript([text], undefined, (command) => command(run));
    this.lastCommand = text.trimEnd();
  }

  exit(): void {
    this.#isOver = true;
  }

  /**
   * Runs a script and stops at the first failure, because later commands may depend on the failed
   * one. Errors are prefixed with `sourceLabel` and the line number.
   */
  async #runScript(
    parts: AsyncIterable<string> | Iterable<string>,
    sourceLabel: string | undefined,
    lend: CommandRunner,
  ): Promise<void> {
    for await (const { text, line } of readScriptCommands(parts)) {
      try {
        await lend(async (run) => {
          await this.execute(run, text);
          // Ctrl-C ends a watch without an error, but it must also stop the enclosing script.
          if (run.signal.aborted) throw new OutputClosedError();
        });
      } catch (error) {
        if (sourceLabel !== undefined && isError(error) && error.message !== "") {
          error.message = `${sourceLabel} ${line}: ${error.message}`;
        }
        throw error;
      }
      if (this.#isOver) return;
    }
  }

  async #send(
    run: CommandContext,
    statement: Exclude<ShellStatement, { kind: "nothing" | "shell" }>,
  ) {
    switch (statement.kind) {
      case "word":
        if (statement.word.isChange) this.#checkNoTransaction(statement.word.name);
        return runBuiltin(run, statement.word, statement.rest);
      case "query": {
        const { runAndPrintInfluxql } = await import("./series-commands.ts");
        return runAndPrintInfluxql(run, statement.text, () => this.#checkNoTransaction("InfluxQL"));
      }
      case "points":
        this.#checkNoTransaction("INSERT");
        return (await import("./series-commands.ts")).insertPoints(run, statement.rest);
      case "redis":
        return this.#runRedis(run, statement.text);
      default:
        return unreachable(statement);
    }
  }

  /** Throws if a transaction is open, because ROLLBACK would not undo this change. */
  #checkNoTransaction(what: string): void {
    const { transaction } = this.redis;
    if (transaction === undefined) return;
    const instead = what === "publish" ? ", or use EVENT.PUBLISH or PUBLISH" : "";
    throw usageError(`${what} would not be part of the ${transaction}: end that first${instead}`);
  }

  async #runRedis(run: CommandContext, text: string): Promise<void> {
    const tokens = tokenize(text);
    try {
      await this.redis.run(run, tokens);
    } catch (error) {
      if (!(error instanceof ServerError && error.message.startsWith("ERR unknown command")))
        throw error;
      const name = tokens[0]?.text ?? "";
      const hint = didYouMeanSuffix(await suggestCommand(run, name)) || ": help lists them";
      throw new UnknownCommandError(`Unknown command ${name}${hint}`);
    }
  }
}

async function suggestCommand(run: CommandContext, name: string): Promise<string | undefined> {
  const serverCommands = await fetchCommandNames(run).catch(() => []);
  const others = [
    ...influxqlVerbs,
    "insert",
    ...serverCommands.filter((each) => !each.includes("|")),
  ];
  const known = [
    ...builtinCommands.map((word) => word.name),
    ...metaCommandsWithoutBackslash,
    ...others.map((each) => each.toUpperCase()),
  ];
  const letters = (text: string): string => Array.from(text.toLowerCase()).sort().join("");
  // Match short names more strictly. Most short Redis commands are two edits away from another
  // name, such as LPUSH and FLUSH.
  const near = name.length > 5 ? nearestName(name, known) : correctObviousTypo(name, known);
  return known.find((each) => letters(each) === letters(name)) ?? near;
}
