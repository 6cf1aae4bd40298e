/**
 * Runs the interactive shell: prints the greeting, then reads and runs commands until the user
 * exits.
 */
import { MultilineCommandBuffer } from "./command-buffer.ts";
import { completeLine } from "./complete-line.ts";
import { ConnectionError } from "../connection-error.ts";
import {
  InterruptedError,
  OutputClosedError,
  ServerError,
  UnknownCommandError,
} from "./failures.ts";
import { CommandHistory, historyFile } from "./history.ts";
import type { Interpreter } from "./interpreter.ts";
import { runRedisOverHttp } from "./redis-command-runner.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import type { CommandContext, ShellSession } from "./session.ts";
import { classifyLine } from "./statement.ts";
import { formatShellError } from "./format-shell-error.ts";
import { displayWidth } from "./text-width.ts";

const PASSWORD_TRIES_MAX = 3;
/**
 * How often to explain how an InfluxQL statement ends. A user who misses the hint does not realize
 * that the next lines continue the statement.
 */
const HINTS_MAX = 3;

export class ShellRepl {
  readonly #session: ShellSession;
  readonly #interpreter: Interpreter;
  readonly #buffer = new MultilineCommandBuffer();
  /** The user's home namespace, which applies until NAMESPACE USE. */
  #homeNamespace = "";
  #homeOf: unknown;
  #hintsLeft = HINTS_MAX;

  constructor(session: ShellSession, interpreter: Interpreter) {
    this.#session = session;
    this.#interpreter = interpreter;
  }

  /**
   * Runs until the user exits. Throws if the server is unreachable at startup or rejects the login.
   */
  async run(): Promise<void> {
    const { machine, screen } = this.#session;
    await this.#session.run((run) => this.#greet(run));
    const history = new CommandHistory(historyFile(machine), (text) => screen.note(text));
    while (!this.#interpreter.isOver) {
      try {
        const command = await this.#read(history);
        if (command === undefined) return;
        await this.#execute(command, history);
      } catch (error) {
        this.#reportError(error);
      }
    }
  }

  async #greet(run: CommandContext): Promise<void> {
    const { session, signal, screen } = run;
    const { link, zone } = session;
    const answer = await link.open({ path: "/ping", signal });
    answer.message.resume();
    const version = answer.message.headers["x-cronosdb-version"];
    if (version === undefined) throw new ConnectionError(`${link.url.host} is not CronosDB`);
    await this.#logIn(run);
    const user = link.login?.user ?? "default";
    const line = `CronosDB ${version} at ${link.url.host}, user ${user}, times in ${zone.city}`;
    await screen.print([escapeTerminalLine(line)]);
    screen.note("Type help to see what there is, and exit to leave");
  }

  async #logIn(run: CommandContext): Promise<void> {
    const { link, keyboard } = run.session;
    for (let tries = 0; ; tries++) {
      try {
        return await this.#findHomeNamespace(run);
      } catch (error) {
        const isRefused = error instanceof ServerError && error.status === 401;
        if (!isRefused || tries === PASSWORD_TRIES_MAX) throw error;
        if (link.login?.password) run.screen.note(escapeTerminalLine(error.message), "red");
      }
      const user = link.login?.user ?? "default";
      const password = await keyboard.secret(
        `Password of ${escapeTerminalLine(user)}: `,
        run.signal,
      );
      link.login = { user, password };
    }
  }

  async #findHomeNamespace(run: CommandContext): Promise<void> {
    this.#homeOf = run.session.link.login;
    const ask = runRedisOverHttp(run, ["NAMESPACE", "CURRENT"]);
    const current = await ask.catch((error: unknown) => {
      // Ignore permission and rate limit errors, so that the user can still use the shell.
      if (error instanceof ServerError && [403, 429].includes(error.status)) return "";
      throw error;
    });
    this.#homeNamespace = String(current);
  }

  /** Reads the next complete command. Returns undefined at the end of the input. */
  async #read(history: CommandHistory): Promise<string | undefined> {
    const buffer = this.#buffer;
    for (;;) {
      const line = await this.#session.keyboard.line({
        prompt: this.#promptText(),
        history: history.lines,
        complete: (begun) => completeLine(this.#session, begun, buffer.text),
      });
      if (line === undefined) return undefined;
      // As in psql, the shell's own commands work in the middle of a statement.
      if (buffer.isOpen && /^\s*\\/.test(line) && classifyLine(line).kind === "shell") {
        if (line.trim() === "\\e") this.#interpreter.lastCommand = buffer.take();
        return line;
      }
      const command = buffer.add(line);
      if (command !== undefined) return command;
      if (this.#hintsLeft-- > 0) this.#session.screen.note("InfluxQL ends with ; or an empty line");
    }
  }

  async #execute(command: string, history: CommandHistory): Promise<void> {
    const session = this.#session;
    let isKnown = true;
    try {
      await session.run(async (run) => {
        await this.#interpreter.execute(run, command);
        if (this.#homeOf !== session.link.login) await this.#findHomeNamespace(run);
      });
    } catch (error) {
      isKnown = !(error instanceof UnknownCommandError);
      throw error;
    } finally {
      history.add(command, isKnown);
    }
  }

  #reportError(error: unknown): void {
    const { screen, keyboard } = this.#session;
    if (error instanceof OutputClosedError) return;
    this.#buffer.take();
    const text = formatShellError(error, "log in with: AUTH user password");
    if (text !== "") screen.note(text, error instanceof InterruptedError ? "dim" : "red");
    // Stop at the first failure, as a script does. Commands pasted after a failed BEGIN must not
    // run outside the transaction.
    if (keyboard.discardTypeAhead()) screen.note("The remaining input was not run");
  }

  #promptText(): string {
    const { namespace = this.#homeNamespace, database } = this.#session;
    const { transaction } = this.#interpreter.redis;
    const scope = [namespace, database].filter((part) => part).join("/");
    const text = escapeTerminalLine(
      transaction === undefined ? scope : `${scope} (${transaction})`,
    );
    return `${this.#buffer.isOpen ? "...".padStart(displayWidth(text)) : text}> `;
  }
}
