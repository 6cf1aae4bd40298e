/**
 * Runs the commands that a script calls. They pass the same checks as a client's commands, and
 * their handlers write RESP as usual.
 */
import { bufferView } from "../../../base/buffer-view.ts";
import { findTooManyItemsError } from "../../../engine/operations/item-limit.ts";
import type { ScriptCommandExecutor } from "../../../engine/scripts/redis-library.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import { findClientCommandDenial, denyAccess } from "../access.ts";
import { enforceScriptCommandLimits } from "../enforce-limits.ts";
import { countRepeatedArguments } from "../command-keys.ts";
import type { PerCommandCounters } from "../command-stats.ts";
import { mayWriteOrPublish } from "../command-writes.ts";
import type { CommandSpec, CommandWithStats, RespClient } from "../command.ts";
import { indexOfXreadOption } from "../commands/streams/reads.ts";
import { commandBehaviorInTransaction } from "../in-transaction.ts";
import { errorReplyText, ReplyError, TransactionAbortError } from "../reply-error.ts";
import { ReplyWriter } from "../reply-writer.ts";
import type { RespVersion } from "../reply-writer.ts";
import { checkScriptCommandIsLocal } from "../routing/script-locality.ts";
import type { ScriptDeclaredKeys } from "../routing/script-locality.ts";
import { runCommand } from "../run-command.ts";
import { resolveSubcommand } from "../subcommands.ts";
import { isFatalToTransaction } from "../transaction-failure.ts";
import { replyToLua } from "./reply-to-lua.ts";
import { declareWorkerCommand } from "./worker-scripts.ts";

/** Up to this length, a copy loop is faster than a native call. */
const SHORT_BYTES_MAX = 48;
const SLAB_BYTES = 16 * 1024;
const NAMES_MAX = 1_000;

/** The commands that scripts may call in addition to the transactional commands. */
const harmless: ReadonlySet<string> = new Set(
  `cluster|info cluster|keyslot cluster|myid echo info lastsave memory|usage namespace|current ping
  pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub select time
  `
    .trim()
    .split(/\s+/),
);
const allowedByName = new Map<string, boolean>();
/** Scripts are never nested, so one writer serves all. */
let writer = new ReplyWriter();
/** The buffer from which short arguments are allocated. */
const slab = { memory: new ArrayBuffer(SLAB_BYTES), used: 0 };
/** For each server, the commands that its scripts have called, by the spelling of their names. */
const calledCommands = new WeakMap<RespClient["server"], Map<string, CalledCommand>>();

/** What is the same for all calls of a command or subcommand. */
interface CalledCommand {
  readonly name: Buffer;
  readonly spec: CommandSpec;
  readonly counts: PerCommandCounters;
  readonly arity: number;
  readonly hasSubcommands: boolean;
  readonly isAllowed: boolean;
  readonly isStreamRead: boolean;
  readonly isWrite: boolean;
}

interface ScriptCommand extends CommandWithStats {
  readonly called: CalledCommand;
}

export class ScriptCommandRunner implements ScriptCommandExecutor {
  readonly #client: RespClient;
  readonly #declared: ScriptDeclaredKeys;
  readonly #isReadOnly: boolean;
  readonly #called: Map<string, CalledCommand>;

  constructor(client: RespClient, keys: readonly string[], isReadOnly: boolean) {
    this.#client = client;
    this.#declared = { keys, namespace: client.session.namespaceName };
    this.#isReadOnly = isReadOnly;
    this.#called = calledCommands.get(client.server) ?? new Map();
    if (this.#called.size === 0) calledCommands.set(client.server, this.#called);
  }

  call(words: readonly string[], version: RespVersion): Value {
    writer.version = version;
    writer.onError = this.#client.server.clients.stats.error;
    try {
      this.#execute(this.checked(words), writer);
    } catch (error) {
      writer.rewind(0);
      if (isFatalToTransaction(error)) throw error;
      writer.error(errorReplyText(error));
    }
    return writer.lend(replyToLua);
  }

  mayCall(words: readonly string[]): boolean | undefined {
    const command = this.#parse(words);
    if (command === undefined || !hasArity(command.spec, words.length)) return undefined;
    return findClientCommandDenial(this.#client, command.spec, command.args) === undefined;
  }

  /** Returns the parsed command if it may run, without counting or logging anything. */
  permitted(words: readonly string[]): CommandWithStats | undefined {
    const command = this.#parse(words);
    if (command === undefined) return undefined;
    const { spec, args, called } = command;
    if (!hasArity(called, words.length) || !called.isAllowed) return undefined;
    return findClientCommandDenial(this.#client, spec, args) === undefined ? command : undefined;
  }

  #execute(command: ScriptCommand, reply: ReplyWriter): void {
    checkScriptCommandIsLocal(this.#client, command, this.#declared);
    if (command.called.isWrite) declareWorkerCommand(this.#client, command.spec);
    const done = runCommand(this.#client, command, reply);
    if (done === undefined) return;
    // The command is asynchronous, which scripts do not support. Replace the shared writer, so that
    // its reply cannot reach a later script.
    writer = new ReplyWriter();
    done.catch(() => undefined);
    throw new TransactionAbortError(`ERR ${command.spec.name} must not wait inside a script`);
  }

  #parse(words: readonly string[]): ScriptCommand | undefined {
    const word = words[0] as string;
    let called = this.#called.get(word) ?? this.#lookUp(word);
    if (called === undefined) return undefined;
    const { name, spec } = called;
    const args = new Array<Buffer>(words.length - 1);
    for (let at = 1; at < words.length; at++) args[at - 1] = bytesOf(words[at] as string);
    if (called.hasSubcommands && args.length > 0) {
      called = this.#describe(name, spec, resolveSubcommand(spec, args));
      if (called.hasSubcommands) return undefined;
    }
    return { name, spec, args, counts: called.counts, isOfScript: true, called };
  }

  #lookUp(word: string): CalledCommand | undefined {
    const name = Buffer.alloc(word.length, word, "latin1");
    const spec = this.#client.server.table.find(name);
    if (spec === undefined) return undefined;
    const called = this.#describe(name, spec, spec);
    // The word may be a slice of a long string, which the cache must not keep alive.
    if (this.#called.size < NAMES_MAX) this.#called.set(name.toString("latin1"), called);
    return called;
  }

  /** `named` is the subcommand, or else the command itself. */
  #describe(name: Buffer, spec: CommandSpec, named: CommandSpec): CalledCommand {
    return {
      name,
      spec,
      counts: this.#client.server.clients.stats.countsFor(named.name),
      arity: named.arity,
      hasSubcommands: named.subcommands !== undefined,
      isAllowed: isAllowedInScripts(named),
      isStreamRead: spec.name.startsWith("xread"),
      isWrite: spec.flags.includes("write"),
    };
  }

  /**
   * Parses a command and counts it against the limits. Throws its error reply if it may not run.
   */
  checked(words: readonly string[]): ScriptCommand {
    const command = this.#parse(words);
    if (command === undefined) throw new ReplyError("ERR Unknown Redis command called from script");
    try {
      this.#check(command);
    } catch (error) {
      command.counts.rejected++;
      throw error;
    }
    return command;
  }

  #check(command: ScriptCommand): void {
    const client = this.#client;
    const { spec, args, called } = command;
    if (!hasArity(called, args.length + 1)) {
      throw new ReplyError("ERR Wrong number of args calling Redis command from script");
    }
    if (!called.isAllowed) {
      throw new ReplyError("ERR This Redis command is not allowed from script");
    }
    const denial = findClientCommandDenial(client, spec, args);
    if (denial !== undefined) denyAccess(client, denial, "lua");
    if (this.#isReadOnly && mayWriteOrPublish(command)) {
      throw new ReplyError("ERR Write commands are not allowed from read-only scripts.");
    }
    if (called.isStreamRead && indexOfXreadOption(args, "BLOCK") !== undefined) {
      const name = String(command.name);
      throw new ReplyError(`ERR ${name} command is not allowed with BLOCK option from scripts`);
    }
    const { commandItemsMax: max = 0 } = client.server.engine;
    const excess =
      args.length > max &&
      findTooManyItemsError(spec.name, countRepeatedArguments(spec, args.length), max);
    if (excess) throw excess;
    enforceScriptCommandLimits(client, command, this);
  }
}

function hasArity({ arity }: Pick<CommandSpec, "arity">, count: number): boolean {
  return arity >= 0 ? count === arity : count >= -arity;
}

/** Whether scripts may call the command. A subcommand must be named `command|word`. */
export function isAllowedInScripts({ name, flags }: CommandSpec): boolean {
  let isAllowed = allowedByName.get(name);
  if (isAllowed === undefined) {
    const [command = "", word] = name.split("|");
    const isDataCommand =
      !flags.includes("noscript") && commandBehaviorInTransaction(command, word) === "part";
    allowedByName.set(name, (isAllowed = isDataCommand || harmless.has(name)));
  }
  return isAllowed;
}

function bytesOf(word: string): Buffer {
  if (word.length > SHORT_BYTES_MAX) return Buffer.from(word, "latin1");
  if (slab.used + word.length > SLAB_BYTES) {
    slab.memory = new ArrayBuffer(SLAB_BYTES);
    slab.used = 0;
  }
  const bytes = bufferView(slab.memory, slab.used, word.length);
  slab.used += word.length;
  for (let at = 0; at < word.length; at++) bytes[at] = word.charCodeAt(at);
  return bytes;
}
