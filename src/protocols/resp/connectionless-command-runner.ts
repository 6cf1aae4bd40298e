/**
 * Runs RESP commands without a connection, for the HTTP API. Each call gets a temporary client that
 * is already authenticated. Commands that need a lasting connection are rejected.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { ReadOnlyPermissions, readOnlyHint } from "../../engine/auth/read-only.ts";
import type { Account } from "../../engine/auth/user-store.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { allowedCommands } from "./allowed-commands.ts";
import { ConnectedClient } from "./client.ts";
import { waitUntilCommandMayStart } from "./command-writes.ts";
import type { ClientConnection, CommandSpec } from "./command.ts";
import { dispatchRespCommand, willCommandBeRejected } from "./dispatch.ts";
import type { RespRequest } from "./dispatch.ts";
import { respReplyToJsonText } from "./json-reply.ts";
import { ReplyError } from "./reply-error.ts";
import { ReplyWriter } from "./reply-writer.ts";
import { RespServerState } from "./resp-server.ts";
import type { RespServerOptions } from "./resp-server.ts";
import { recordCommandDuration } from "./run-command.ts";
import { resolveSubcommand } from "./subcommands.ts";

const REPLY_BYTES_MAX = 32 * 1024 * 1024;

/** The commands that need a connection, in addition to blocking and transaction commands. */
const connectionOnlyCommands = new RegExp(
  "^(?:auth|hello|quit|reset|monitor|readonly|readwrite|[ps]?(?:un)?subscribe|" +
    "(?:event|series)\\.(?:un)?(?:subscribe|stream)|client\\|(?:reply|tracking|caching))$",
);

/** Maps error prefixes to error codes. All other prefixes map to INVALID_ARGUMENT. */
const codes: Readonly<Record<string, ErrorCode>> = {
  NOAUTH: "UNAUTHENTICATED",
  NOPERM: "PERMISSION_DENIED",
  NOT_COMMITTED: "CONFLICT",
  MISCONF: "READ_ONLY",
  BUSY: "OVERLOADED",
  TRYAGAIN: "UNAVAILABLE",
};

export type CommandNameAndArguments = readonly [name: Buffer, ...args: readonly Buffer[]];

export interface CommandCaller {
  /** The caller's account, or undefined for the default user. */
  readonly account: Account | undefined;
  readonly namespace: string;
  /** The caller's address, as host:port. */
  readonly address: string;
}

export class ConnectionlessCommandRunner {
  readonly #server: RespServerState;

  constructor(options: RespServerOptions) {
    this.#server = new RespServerState({ ...options, documentForm: () => "json" });
  }

  /**
   * Runs a command, and resolves with its reply as JSON text once the data it read or wrote is
   * durable. Throws error replies.
   */
  run(caller: CommandCaller, command: CommandNameAndArguments): Promise<string> {
    this.#check(caller, command);
    return this.#runAll(caller, [command]);
  }

  /** Runs the commands between MULTI and EXEC, and returns the list of their replies. */
  runAtomically(
    caller: CommandCaller,
    commands: readonly CommandNameAndArguments[],
  ): Promise<string> {
    for (const command of commands) this.#check(caller, command);
    return this.#runAll(caller, [[Buffer.from("MULTI")], ...commands, [Buffer.from("EXEC")]]);
  }

  /** Returns the names of the commands that a user may run here on at least some keys. */
  allowed(account: Account, namespace: string): readonly string[] {
    const specs = [...this.#server.table.all].filter((spec) => !needsConnection(spec));
    return allowedCommands(account, namespace, specs).filter(
      (name) => !connectionOnlyCommands.test(name),
    );
  }

  #check({ account }: CommandCaller, [name, ...args]: CommandNameAndArguments): void {
    const spec = this.#server.table.find(name);
    if (spec === undefined) return;
    const full = resolveSubcommand(spec, args).name.toLowerCase();
    // ACL rules cannot distinguish ACL LOG RESET from the read-only ACL LOG.
    const isReset = full === "acl|log" && String(args[1]).toLowerCase() === "reset";
    if (isReset && account?.access instanceof ReadOnlyPermissions) {
      throw new CronosError("PERMISSION_DENIED", `ACL LOG RESET is refused: ${readOnlyHint}`);
    }
    if (!needsConnection(spec) && !connectionOnlyCommands.test(full)) return;
    const shown = full.replace("|", " ").toUpperCase();
    const instead = spec.group === "transactions" ? "send a list of commands, or use" : "use";
    const text = `Command ${shown} needs a connection: ${instead} the Redis protocol`;
    throw new CronosError("INVALID_ARGUMENT", text, { details: { field: "body.command" } });
  }

  /** Runs the commands on a temporary client, and returns the last reply. */
  async #runAll(
    caller: CommandCaller,
    commands: readonly CommandNameAndArguments[],
  ): Promise<string> {
    const sent: ((isSent: boolean) => void)[] = [];
    const client = this.#clientOf(caller, (callback) => sent.push(callback));
    let last = "null";
    try {
      for (const command of commands) last = await this.#runOne(client, command);
    } finally {
      for (const callback of sent) callback(true);
      client.reset();
    }
    return last;
  }

  async #runOne(
    client: ConnectedClient,
    [name, ...args]: CommandNameAndArguments,
  ): Promise<string> {
    const { table, clock, clients } = this.#server;
    const spec = table.find(name);
    const reply = new ReplyWriter();
    reply.version = 3;
    if (spec !== undefined)
      await waitUntilCommandMayStart(client, { spec, args }, willCommandBeRejected);
    const since = clock.monotonic();
    const request: RespRequest = { name, spec, args };
    const running = dispatchRespCommand(client, request, reply);
    if (running !== undefined) await running;
    clients.counts.commands++;
    if (spec !== undefined)
      recordCommandDuration(client, { name, spec, args }, clock.monotonic() - since);
    await client.session.settled();
    const { failure } = request;
    const cause = failure instanceof ReplyError ? failure.cause : failure;
    if (isCronosError(cause, "LIMIT_EXCEEDED")) throw cause;
    const bytes = reply.take() ?? Buffer.from("_\r\n");
    checkReply(bytes, cause);
    return runInSlices(respReplyToJsonText(bytes), clock);
  }

  #clientOf(caller: CommandCaller, whenSent: ClientConnection["whenSent"]): ConnectedClient {
    const server = this.#server;
    const nothing = (): void => {};
    const client = new ConnectedClient(server, {
      id: server.clients.nextId(),
      session: server.engine.openSession(),
      connection: {
        whenSent,
        push: nothing,
        closeAfterReplies: nothing,
        destroy: nothing,
        isBlocked: () => false,
        waitingBytes: { input: 0, output: 0 },
      },
      remoteAddress: caller.address,
      localAddress: "",
      connectedAt: server.clock.now(),
      encoder: server.encoder,
    });
    client.version = 3;
    if (caller.account !== undefined) {
      client.switchUser(caller.account);
      client.authenticated = true;
    }
    client.session.enterNamespace(caller.namespace);
    return client;
  }
}

/** Whether the command blocks, or controls a connection's transaction. */
function needsConnection({ flags, group }: CommandSpec): boolean {
  return flags.includes("blocking") || group === "transactions";
}

function checkReply(bytes: Buffer, cause: unknown): void {
  if (bytes.length > REPLY_BYTES_MAX) {
    const text = `Reply of ${bytes.length} bytes exceeds ${REPLY_BYTES_MAX}: request less data`;
    throw new CronosError("TOO_LARGE", `${text}, or use the Redis protocol`);
  }
  if (bytes[0] !== 0x2d) return;
  const text = bytes.toString("utf8", 1, bytes.length - 2);
  const [word = ""] = text.split(" ", 1);
  // MISCONF also stands for a read-only shard, and other shards send only the text of their reply.
  const isDiskFull = isCronosError(cause, "DISK_FULL") || /disk is full/i.test(text);
  if (word === "MISCONF" && isDiskFull) throw new CronosError("DISK_FULL", text);
  throw new CronosError(
    Object.hasOwn(codes, word) ? (codes[word] as ErrorCode) : "INVALID_ARGUMENT",
    text,
  );
}
