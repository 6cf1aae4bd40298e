/**
 * `ShellSession` holds the state that lasts between shell commands: the server, user, namespace and
 * output settings. `CommandContext` is the context of a single command, which Ctrl-C aborts.
 */
import { setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode } from "../../base/any-realm.ts";
import { decodeUserText } from "../../base/plain-text.ts";
import { resolveLogin } from "../http-target.ts";
import { InterruptedError, OutputClosedError, ServerError, usageError } from "./failures.ts";
import type { OutputFormat } from "./formats.ts";
import { ShellHttpClient } from "./shell-http-client.ts";
import type { QueryParameters } from "../http-client.ts";
import type { ShellRequest } from "./shell-http-client.ts";
import { TerminalInputReader } from "./keyboard.ts";
import type { ShellProcess } from "./shell-process.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import { Screen } from "./screen.ts";
import type { OutputContext } from "./table.ts";
import { ShellTimeZone } from "./zone.ts";

const TRIES_MAX = 5;
const WAIT_MS_MAX = 5000;

/** The flags of the command line. */
export interface SessionOptions {
  readonly server?: string | undefined;
  readonly resp?: string | undefined;
  readonly user?: string | undefined;
  readonly passwordFile?: string | undefined;
  readonly namespace?: string | undefined;
  readonly db?: string | undefined;
  readonly tz?: string | undefined;
  readonly output?: OutputFormat | undefined;
  readonly json?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

export class ShellSession {
  readonly machine: ShellProcess;
  readonly options: SessionOptions;
  readonly link: ShellHttpClient;
  readonly keyboard: TerminalInputReader;
  readonly screen: Screen;
  /** The current namespace, or undefined for the user's home namespace. */
  namespace: string | undefined;
  database: string | undefined;
  policy: string | undefined;
  zone: ShellTimeZone;
  format: OutputFormat;
  isExpanded = false;
  isTimed = false;
  /**
   * The prefix for commands suggested in messages: "cronosdb " on the command line, and empty at
   * the prompt.
   */
  commandPrefix = "";
  /** True if standard input supplies the commands, so it cannot supply a payload. */
  isInputTaken = false;
  #running: AbortController | undefined;

  /** Throws INVALID_ARGUMENT if the URL, password file or time zone is invalid. */
  constructor(machine: ShellProcess, options: SessionOptions) {
    const { server = machine.env["CRONOS_URL"] || "http://127.0.0.1:8080", tz, json } = options;
    this.machine = machine;
    this.options = options;
    this.link = new ShellHttpClient(server);
    const { user, passwordFile } = options;
    const password = passwordFile === undefined ? undefined : passwordIn(passwordFile);
    this.link.login = resolveLogin(this.link.url, { user, password }, machine.env);
    this.keyboard = new TerminalInputReader(machine, this.#interrupt);
    this.screen = new Screen(machine, this.keyboard);
    this.namespace = options.namespace;
    this.database = options.db;
    this.zone = tz === undefined ? new ShellTimeZone() : ShellTimeZone.named(tz);
    this.format = json ? "json" : (options.output ?? (machine.stdout.isTTY ? "table" : "raw"));
  }

  /**
   * Runs one command. Nested commands, such as those in a file run by \i, share its
   * `CommandContext`.
   */
  async run<Result>(command: (run: CommandContext) => Promise<Result>): Promise<Result> {
    const running = new AbortController();
    const closed = (): void => running.abort(new OutputClosedError());
    // Lift the listener limit, because every request that waits for a socket listens to the signal.
    setMaxListeners(0, running.signal);
    this.#running = running;
    this.machine.on("SIGINT", this.#interrupt);
    this.machine.stdout.on("error", closed);
    this.screen.begin(running.signal);
    try {
      return await command(new CommandContext(this, running.signal));
    } catch (error) {
      // After an abort, report its reason instead of the error that the interrupted operation
      // threw.
      throw running.signal.aborted && !(error instanceof OutputClosedError)
        ? running.signal.reason
        : error;
    } finally {
      this.screen.end();
      this.machine.off("SIGINT", this.#interrupt);
      this.machine.stdout.off("error", closed);
      this.#running = undefined;
      // Close any responses that were not read completely.
      running.abort(new OutputClosedError());
    }
  }

  close(): void {
    this.keyboard.close();
    this.link.close();
  }

  readonly #interrupt = (): void => this.#running?.abort(new InterruptedError());
}

/** The flags with which a single command overrides the session's settings. */
export interface CommandFlags {
  readonly isJson?: boolean;
  readonly isSure?: boolean;
}

export class CommandContext implements OutputContext {
  readonly session: ShellSession;
  readonly signal: AbortSignal;
  readonly #flags: CommandFlags;

  constructor(session: ShellSession, signal: AbortSignal, flags: CommandFlags = {}) {
    this.session = session;
    this.signal = signal;
    this.#flags = flags;
  }

  get screen(): Screen {
    return this.session.screen;
  }

  get format(): OutputFormat {
    return this.#flags.isJson ? "json" : this.session.format;
  }

  get isExpanded(): boolean {
    return this.session.isExpanded;
  }

  get zone(): ShellTimeZone {
    return this.session.zone;
  }

  /** True if --yes was given, so confirmations are skipped. */
  get skipsConfirmation(): boolean {
    return this.#flags.isSure === true || this.session.options.yes === true;
  }

  /**
   * Sends a GET request and retries it if it is rate-limited, so that a paged list is not cut
   * short.
   */
  async get<Body>(path: string, query: QueryParameters = {}): Promise<Body> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.request({ path, query });
      } catch (error) {
        const waitMs =
          error instanceof ServerError && error.status === 429 ? error.waitMs : undefined;
        if (waitMs === undefined || waitMs > WAIT_MS_MAX || tries === TRIES_MAX) throw error;
        await sleep(waitMs, undefined, { signal: this.signal });
      }
    }
  }

  post<Body>(path: string, body?: object): Promise<Body> {
    return this.request({ method: "POST", path, body });
  }

  /** Sends a request to an /api route in the session's namespace, and returns the parsed JSON. */
  request<Body>(request: Omit<ShellRequest, "signal">): Promise<Body> {
    const { link, namespace } = this.session;
    return link.json({ ...request, query: { namespace, ...request.query }, signal: this.signal });
  }

  /**
   * Asks the user to confirm an action, unless --yes was given. Throws if the user declines or
   * there is no terminal.
   */
  async confirm(sentence: string): Promise<void> {
    if (this.skipsConfirmation) return;
    if (!this.screen.isInteractive)
      throw usageError(`${sentence} Nothing was done: add --yes to run it`);
    this.screen.progress(undefined);
    const answer = await this.session.keyboard.answer(
      `${escapeTerminalLine(sentence)} Continue? [y/N] `,
    );
    if (!/^y(?:es)?$/i.test(answer?.trim() ?? "")) throw new InterruptedError("Nothing was done");
  }
}

function passwordIn(file: string): string {
  try {
    return decodeUserText(readFileSync(file), "The password").split(/\r?\n/, 1)[0] ?? "";
  } catch (error) {
    throw usageError(
      `Cannot read the password in ${file}: ${systemErrorCode(error) ?? "not UTF-8"}`,
    );
  }
}
