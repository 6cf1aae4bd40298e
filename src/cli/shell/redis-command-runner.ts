/**
 * Runs Redis commands in the shell. Commands are sent over HTTP until one needs a RESP connection.
 * After that, all commands use the connection, so that they share its transaction, WATCH and
 * cursors. Each subscription has a separate connection.
 *
 * A lost connection is reopened. If it had an open transaction, the next command is rejected
 * instead, because the user expects that command to be part of the transaction.
 */
import { isUtf8 } from "node:buffer";
import { numberedDatabasePath } from "../../models/namespaces/databases.ts";
import type { JsonReply } from "../../protocols/resp/json-reply.ts";
import { ConnectionError } from "../connection-error.ts";
import { ServerError, usageError } from "./failures.ts";
import { apiPath } from "./shell-http-client.ts";
import type { Login } from "../http-target.ts";
import { formatPushMessage, formatReplyLines } from "./reply-lines.ts";
import { findRespAddress } from "./resp-address.ts";
import { RespConnection } from "./resp-connection.ts";
import type { CommandContext } from "./session.ts";
import type { Token } from "./tokens.ts";
import { withReconnect, waitUntilDoneOrCtrlC } from "./waiting.ts";

/**
 * The commands that stream messages. The patterns in this file match the first two words in lower
 * case.
 */
const streamingCommands = /^(?:[ps]?subscribe|monitor|event\.subscribe|series\.stream) /;
/**
 * The commands that create session state or cursors. They work over HTTP, but the state would be
 * lost immediately.
 */
const statefulCommands =
  /^(?:session\.\w+|client setname|bucket\.(?:query|aggregate|update|delete))\b/;

const destructiveCommands: readonly (readonly [RegExp, string])[] = [
  [/^flushall /, "FLUSHALL deletes the keys of all namespaces."],
  [/^flushdb /, "FLUSHDB deletes all keys of this namespace."],
  [/^namespace remove$/, "NAMESPACE REMOVE ends all use of the namespace and those below it."],
  [/^namespace purge$/, "NAMESPACE PURGE deletes all data of the namespace."],
  [/^bucket\.(?:remove|purge) /, "This deletes the bucket with its documents."],
  [/^(?:z|map\.)delrange /, "MAP.DELRANGE deletes all keys of the range."],
  [/^acl deluser$/, "ACL DELUSER deletes users, and ends their connections."],
];

export class RedisCommandRunner {
  #connection: RespConnection | undefined;
  #transaction: "BEGIN" | "MULTI" | undefined;
  #isWatching = false;

  /** The command that has opened the transaction, if there is one. */
  get transaction(): string | undefined {
    return this.#transaction;
  }

  async run(run: CommandContext, tokens: readonly Token[]): Promise<void> {
    const texts = tokens.map(({ text }) => text);
    const [name = "", second = ""] = texts.map((text) => text.toLowerCase());
    const head = `${name} ${second}`;
    const words = tokens.map(({ bytes }) => bytes);
    this.#checkUse(head, texts);
    if (streamingCommands.test(head)) return waitUntilDoneOrCtrlC(run, follow(run, words));
    const danger = destructiveCommands.find(([names]) => names.test(head));
    if (danger !== undefined) await run.confirm(danger[1]);
    let reply: JsonReply;
    if (name === "auth") reply = await this.logIn(run, loginIn(texts));
    else if (name === "reset") reply = this.#reset(run);
    else reply = await this.#send(run, words, head);
    if (head === "namespace use") run.session.namespace = texts[2];
    if (name === "select") await followSelect(run, Number(second));
    await run.screen.print(formatReplyLines(reply, run.format));
  }

  /** Switches all later requests to `login`, if the server accepts it. */
  async logIn(run: CommandContext, login: Login): Promise<string> {
    const { link } = run.session;
    const before = link.login;
    link.login = login;
    try {
      await run.request({ ...commandRequest(["PING"]), query: { namespace: undefined } });
    } catch (error) {
      // Treat status 403 as a successful login: the password is right, but the user may not run
      // PING.
      if (!(error instanceof ServerError && error.status === 403)) {
        link.login = before;
        throw error;
      }
    }
    this.close();
    return "OK";
  }

  /** Closes the connection, which rolls back any open transaction. */
  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#transaction = undefined;
    this.#isWatching = false;
  }

  /** Rejects commands that would make the RESP session inconsistent with the HTTP requests. */
  #checkUse(head: string, texts: readonly string[]): void {
    if (head === "client reply")
      throw usageError("The shell needs every reply: leave CLIENT REPLY on");
    if (head.startsWith("hello ") && (texts.length > 2 || (texts[1] ?? "3") !== "3")) {
      throw usageError("The shell speaks RESP3, and logs in with: AUTH user password");
    }
    const isSessionCommand = /^(?:auth|select) /.test(head) || head === "namespace use";
    if (isSessionCommand && this.#transaction !== undefined) {
      throw usageError(`End the ${this.#transaction} before you change the user or the namespace`);
    }
  }

  #reset({ session }: CommandContext): string {
    this.close();
    session.namespace = session.options.namespace;
    return "RESET";
  }

  async #send(run: CommandContext, words: readonly Buffer[], head: string): Promise<JsonReply> {
    if (this.#connection?.isOpen === false) {
      const lost = this.#drop();
      if (lost !== undefined) throw new ConnectionError(`${lost}, so this command was not run`);
    }
    if (this.#connection === undefined && statefulCommands.test(head)) {
      this.#connection = await connect(run).catch((error: unknown) => {
        // If the RESP port is unreachable, fall back to HTTP, which still returns the query's first
        // batch.
        if (head.startsWith("bucket.")) return undefined;
        throw error;
      });
    }
    if (this.#connection === undefined) {
      try {
        return await runRedisOverHttp(run, words);
      } catch (error) {
        if (!(error instanceof ServerError && / needs a connection: /.test(error.message)))
          throw error;
      }
      this.#connection = await connect(run);
    }
    return this.#sendOverResp(run, this.#connection, {
      words,
      name: head.slice(0, head.indexOf(" ")),
    });
  }

  async #sendOverResp(
    run: CommandContext,
    connection: RespConnection,
    { words, name }: { readonly words: readonly Buffer[]; readonly name: string },
  ): Promise<JsonReply> {
    const printPush = (push: JsonReply): Promise<void> =>
      run.screen.print([formatPushMessage(push, run.format)]);
    try {
      const reply = await connection.request(words, run.signal, printPush);
      this.#trackState(name, true);
      return reply;
    } catch (error) {
      if (error instanceof ServerError) {
        this.#trackState(name, false);
      } else {
        const lost = this.#drop();
        const isEnd = name === "commit" || name === "exec";
        if (isEnd) run.screen.note("The transaction may or may not have been applied");
        else if (lost !== undefined) run.screen.note(lost);
      }
      throw error;
    }
  }

  /**
   * Tracks the connection's transaction and WATCH state. COMMIT and EXEC end a transaction even if
   * they fail.
   */
  #trackState(name: string, isOk: boolean): void {
    const open = this.#transaction;
    const ends = open === "MULTI" ? ["exec", "discard"] : ["commit", "rollback"];
    if (open !== undefined && ends.includes(name)) {
      this.#transaction = undefined;
      this.#isWatching = false;
    } else if (isOk && open === undefined) {
      if (name === "begin" || name === "multi")
        this.#transaction = name === "begin" ? "BEGIN" : "MULTI";
      if (name === "watch" || name === "unwatch") this.#isWatching = name === "watch";
    }
  }

  /** Closes the connection. Returns a message if a transaction or WATCH was lost with it. */
  #drop(): string | undefined {
    const held = this.#transaction === undefined ? this.#isWatching && "WATCH" : "transaction";
    this.close();
    return held === false ? undefined : `The ${held} has ended with its connection`;
  }
}

export async function runRedisOverHttp(
  run: CommandContext,
  words: readonly (Buffer | string)[],
): Promise<JsonReply> {
  return (await run.request<{ reply: JsonReply }>(commandRequest(words))).reply;
}

function commandRequest(words: readonly (Buffer | string)[]) {
  const command = words.map((word) => {
    const isText = typeof word === "string" || isUtf8(word);
    return isText ? word.toString() : { base64: word.toString("base64") };
  });
  return { method: "POST", path: apiPath`command`, body: { command } } as const;
}

async function connect(run: CommandContext): Promise<RespConnection> {
  const { link, namespace } = run.session;
  return RespConnection.open(
    { ...(await findRespAddress(run)), login: link.login, namespace },
    run.signal,
  );
}

function follow(run: CommandContext, words: readonly Buffer[]): Promise<void> {
  return withReconnect(run, async (begun) => {
    const connection = await connect(run);
    try {
      connection.send(words);
      let push = await connection.next(run.signal);
      begun();
      for (; ; push = await connection.next(run.signal)) {
        await run.screen.print([formatPushMessage(push, run.format)]);
        if (Array.isArray(push) && /^(?:event|series)\.ended$/.test(String(push[0]))) return;
      }
    } finally {
      connection.close();
    }
  });
}

function loginIn([, first, second, ...more]: readonly string[]): Login {
  if (first === undefined || more.length > 0) throw usageError("Usage: AUTH [user] password");
  return second === undefined
    ? { user: "default", password: first }
    : { user: first, password: second };
}

/**
 * Updates the shell's namespace after SELECT, because HTTP requests have no session and must each
 * name the selected database.
 */
async function followSelect(run: CommandContext, database: number): Promise<void> {
  const { namespace } = run.session;
  if (namespace === undefined && database === 0) return;
  const words = ["NAMESPACE", "CURRENT"].map((word) => Buffer.from(word));
  const current = namespace ?? String(await runRedisOverHttp(run, words));
  run.session.namespace = numberedDatabasePath(current, database);
}
