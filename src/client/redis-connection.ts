/**
 * One connection of transact(): a duplicate of the user's client that never reconnects
 * automatically. Otherwise the client would send the rest of a transaction over a new connection,
 * outside of the transaction.
 *
 * ioredis and node-redis are recognized by their methods; neither is loaded here.
 */
import { isError } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { TransactionCallTracker } from "../engine/library/transaction-call-tracker.ts";
import { isNotLeaderReply } from "../engine/library/run-transaction.ts";
import type {
  TransactionAttempt,
  TransactionConnection,
} from "../engine/library/run-transaction.ts";

/** The timeout of BEGIN, COMMIT and ROLLBACK, which may have to wait for other transactions. */
const REPLY_TIMEOUT_MS = 60_000;
/** The connection timeout for each server, if several addresses are given. */
const CONNECT_MS_MAX = 5_000;

/** The members of an ioredis client (version 4 or newer) that transact() uses. */
export interface IoredisClient {
  readonly status: string;
  readonly isCluster?: boolean;
  /** Creates a client with the same options and its own connection. */
  duplicate(override?: object): unknown;
  /** Opens the connection. */
  connect(): Promise<unknown>;
  /** Sends a command and resolves with its reply. */
  call(command: string, args: string[]): Promise<unknown>;
  /** Closes the connection immediately. */
  disconnect(): void;
  /** Adds an event listener. */
  on(event: "error" | "end", listener: (error: unknown) => void): unknown;
}

/** The members of a node-redis client (package "redis", 4 or newer) that transact() uses. */
export interface NodeRedisClient {
  readonly isOpen: boolean;
  readonly isReady: boolean;
  readonly options?: { readonly socket?: object | undefined } | undefined;
  /** Creates a client with the same options and its own connection. */
  duplicate(overrides?: object): unknown;
  /** Opens the connection. */
  connect(): Promise<unknown>;
  /** Sends a command and resolves with its reply. */
  sendCommand(args: readonly string[]): Promise<unknown>;
  /** Closes the connection immediately (version 5 or newer). */
  destroy?(): void;
  /** Closes the connection immediately (version 4). */
  disconnect?(): unknown;
  /** Adds an event listener. */
  on(event: "error" | "end", listener: (error: unknown) => void): unknown;
}

/** An ioredis or node-redis client for a single server, not a cluster client. */
export type RedisClient = IoredisClient | NodeRedisClient;

/** A server address that overrides the address of the user's client. */
export interface RedisAddress {
  readonly host: string;
  readonly port: number;
}

export function isIoredis(client: RedisClient): client is IoredisClient {
  return "call" in client;
}

/** Returns whether the client is connected or connecting. */
export function isClientActive(client: RedisClient): boolean {
  return isIoredis(client) ? !["wait", "end"].includes(client.status) : client.isOpen;
}

/**
 * Returns the client's database number. Unlike ioredis, node-redis does not expose a later
 * select().
 */
function databaseOf(client: RedisClient): number {
  const { condition, options } = client as {
    readonly condition?: { readonly select?: number } | null;
    readonly options?: { readonly db?: number; readonly database?: number };
  };
  return Number(condition?.select ?? options?.db ?? options?.database ?? 0);
}

export class RedisConnection<
  Client extends RedisClient = RedisClient,
> implements TransactionConnection<Client> {
  readonly avoidsMetaShard = true;
  readonly client: Client;
  readonly #original: Client;
  readonly #clock: Clock;
  #isClosed = false;

  private constructor(client: Client, original: Client, clock: Clock) {
    this.client = client;
    this.#original = original;
    this.#clock = clock;
  }

  /** Opens a connection without retrying. Rejects with the Redis client's error. */
  static async open<Client extends RedisClient>(
    original: Client,
    clock: Clock,
    address?: RedisAddress,
  ): Promise<RedisConnection<Client>> {
    const client = duplicate(original, address) as Client;
    let cause: unknown;
    // Only remember the error: the commands that it affects are rejected separately.
    client.on("error", (error) => (cause ??= error));
    const connection = new RedisConnection(client, original, clock);
    try {
      await client.connect();
      return connection;
    } catch (error) {
      connection.close();
      // Prefer the emitted error: ioredis rejects with "Connection is closed" even for a wrong
      // password.
      throw cause ?? error;
    }
  }

  get isLost(): boolean {
    // Check our own flag first, because the Redis client's status changes only some time after
    // close().
    if (this.#isClosed) return true;
    return isIoredis(this.client) ? this.client.status !== "ready" : !this.client.isReady;
  }

  lend(): TransactionAttempt<Client> {
    return wrapClientForTransaction(this.client);
  }

  /**
   * Resets the connection and begins a transaction. The previous transaction function may have
   * watched keys or selected another namespace or database. Errors from switching back to the
   * defaults are ignored, because a user without that permission cannot have switched away.
   */
  async begin(isExclusive: boolean): Promise<void> {
    const moved = this.ask("NAMESPACE", "USE", "global").catch(() => {});
    const database = databaseOf(this.#original);
    const selected = this.ask("SELECT", String(database)).catch(async (error: unknown) => {
      if (database === 0) return;
      await this.rollback();
      throw error;
    });
    const options = isExclusive ? ["EXCLUSIVE"] : [];
    await Promise.all([moved, selected, this.ask("UNWATCH"), this.ask("BEGIN", ...options)]);
  }

  async commit(token: string): Promise<void> {
    if ((await this.ask("COMMIT", "TOKEN", token)) === "OK") return;
    // The transaction function left a MULTI open, so COMMIT was only queued. Discard it and roll
    // back.
    await this.ask("DISCARD");
    await this.rollback();
    throw new CronosError("INVALID_ARGUMENT", "Transaction function must end its MULTI with EXEC");
  }

  /** If the rollback fails, the connection is closed, which also rolls back. */
  async rollback(): Promise<boolean> {
    if (this.isLost) return false;
    try {
      await this.ask("ROLLBACK");
      return true;
    } catch (error) {
      this.close();
      return isErrorReply(error);
    }
  }

  /**
   * Sends a command. Rejects on an error reply; if no reply arrives, also closes the connection.
   */
  async ask(command: string, ...args: string[]): Promise<string> {
    const { client } = this;
    const timer = this.#clock.after(REPLY_TIMEOUT_MS, () => this.close());
    try {
      const call = isIoredis(client)
        ? client.call(command, args)
        : client.sendCommand([command, ...args]);
      return String(await call);
    } catch (error) {
      if (!isErrorReply(error) || isNotLeaderReply(error)) this.close();
      throw error;
    } finally {
      timer.cancel();
    }
  }

  close(): void {
    this.#isClosed = true;
    const { client } = this;
    if (isIoredis(client)) client.disconnect();
    else if (client.destroy !== undefined) client.destroy();
    // disconnect() rejects if the client is not connected.
    else if (client.isOpen) Promise.resolve(client.disconnect?.()).catch(() => {});
  }
}

/**
 * Wraps the client for one run of a transaction function. After end(), every call throws, because
 * it would run outside the transaction or in the next transaction.
 */
export function wrapClientForTransaction<Client extends RedisClient>(
  client: Client,
): TransactionAttempt<Client> {
  const operations = new TransactionCallTracker();
  let isOver = false;
  const guardedClient = new Proxy(client, {
    get(target, name) {
      // Methods must run on the client itself: a proxy has no private fields.
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      return (...args: unknown[]): unknown => {
        if (isOver) throw transactionEndedError(String(name));
        checkKeepsTransactionOpen(String(name), args);
        const answer: unknown = Reflect.apply(value, target, args);
        return answer instanceof Promise ? operations.watch(String(name), answer) : answer;
      };
    },
  });
  return {
    lent: guardedClient,
    allDone: () => operations.allDone(),
    end: () => void (isOver = true),
  };
}

/**
 * Returns whether the error is a server reply. Unlike the errors of client libraries, a reply
 * starts with an upper-case word.
 */
export function isErrorReply(error: unknown): error is Error {
  return isError(error) && /^[A-Z_]{2,} /.test(error.message);
}

/** Methods that end the connection, and commands that end the transaction or begin another one. */
const transactionEndingCommands = new Set(
  "begin commit rollback reset quit disconnect close destroy".split(" "),
);

/** Throws if the call would end the transaction, which only transact() may do. */
function checkKeepsTransactionOpen(method: string, [first]: readonly unknown[]): void {
  const command = /^(call|callBuffer|sendCommand)$/.test(method) ? commandName(first) : method;
  if (!transactionEndingCommands.has(command.toLowerCase())) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Transaction function must not call ${command}: return to commit, throw to roll back`,
  );
}

/**
 * Returns the command name, given the first argument of call("GET", …), node-redis'
 * sendCommand(["GET", …]) or ioredis' sendCommand(command).
 */
function commandName(first: unknown): string {
  if (Array.isArray(first)) return String(first[0]);
  if (typeof first === "object" && first !== null && "name" in first) return String(first.name);
  return String(first);
}

function duplicate(client: RedisClient, address?: RedisAddress): unknown {
  if (typeof client.duplicate !== "function" || (isIoredis(client) && client.isCluster === true)) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      "transact() requires an ioredis or node-redis client for a single server",
    );
  }
  if (isIoredis(client)) {
    return client.duplicate({
      ...(address && { ...address, path: undefined, connectTimeout: CONNECT_MS_MAX }),
      lazyConnect: true,
      retryStrategy: null,
      reconnectOnError: null,
      enableOfflineQueue: false,
      enableAutoPipelining: false,
    });
  }
  const { path: _, ...socket } = { path: undefined, ...client.options?.socket };
  return client.duplicate({
    // Clear the URL, which would otherwise take precedence over `address`.
    ...(address && { url: undefined }),
    socket: {
      ...(address === undefined ? client.options?.socket : { ...socket, ...address }),
      reconnectStrategy: false,
    },
    disableOfflineQueue: true,
    // Disable the client-side cache, whose values would not match the transaction's snapshot.
    clientSideCache: undefined,
  });
}

function transactionEndedError(name: string): CronosError {
  return new CronosError(
    "CLOSED",
    `Transaction has ended: call and await ${name}() inside the transaction function`,
  );
}
