/**
 * The forms of a request over MongoDB's protocol. The official driver needs real time, so this
 * client follows the drivers' specifications for retryable writes and withTransaction().
 */
import { BSON } from "mongodb";
import { mongoErrorCodes } from "../../../src/mql/mql-error.ts";
import type { Case, Outcome, Sending } from "../case.ts";
import type { WireEnd } from "../world/wire.ts";
import type { World } from "../world/world.ts";
import { definiteKind } from "./error-outcome.ts";

type Form = Pick<Case, "protocol" | "prepare" | "canAbort">;
export type Command = Readonly<Record<string, unknown>>;

interface Reply {
  readonly ok?: number;
  readonly code?: number;
  readonly errmsg?: string;
  readonly errorLabels?: readonly string[];
  readonly writeErrors?: readonly Reply[];
  readonly writeConcernError?: Reply;
  readonly cursor?: { readonly firstBatch: readonly Reply[] };
  readonly n?: number;
  readonly nModified?: number;
  readonly value?: unknown;
}

const OP_MSG = 2_013;
/** The header, the flags and the kind of the only section. */
const HEAD_BYTES = 21;
const RETRY_MS = 200;
const TRIES_MAX = 4;

const lsid = { id: new BSON.UUID("00000000-0000-4000-8000-000000000001") };
const networkError: Reply = {
  ok: 0,
  code: mongoErrorCodes.SocketException,
  errorLabels: ["RetryableWriteError"],
};

/** After these errors, MongoDB does not say either whether the write was applied. */
const indefinite: ReadonlySet<number | undefined> = new Set([
  mongoErrorCodes.SocketException,
  mongoErrorCodes.NotWritablePrimary,
  mongoErrorCodes.HostUnreachable,
  mongoErrorCodes.ShutdownInProgress,
  mongoErrorCodes.InterruptedAtShutdown,
  mongoErrorCodes.MaxTimeMSExpired,
]);

/** A pool of connections: a command takes another one if the first is busy or closed. */
class Pool {
  readonly #world: World;
  readonly #idle: WireEnd[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  async send(command: Command): Promise<Reply> {
    const idle = this.#idle.pop();
    const socket = idle?.destroyed === false ? idle : await this.#world.connect("mongo");
    const body = BSON.serialize({ ...command, $db: command["$db"] ?? "global" });
    const message = Buffer.concat([Buffer.alloc(HEAD_BYTES), body]);
    message.writeInt32LE(message.length, 0);
    message.writeInt32LE(OP_MSG, 12);
    socket.write(message);
    const reply = await readReply(socket);
    this.#idle.push(socket);
    return reply;
  }

  /** Sends the command again while the error's labels ask for that. */
  async sendWithRetries(command: Command): Promise<Reply> {
    for (let count = 1; ; count++) {
      const reply = await this.send(command);
      const isRetryable = reply.errorLabels?.some((label) => label.startsWith("Retryable"));
      if (isRetryable !== true || count === TRIES_MAX) return reply;
      await this.pause();
    }
  }

  pause(): Promise<void> {
    return this.#world.stepper.sleep(RETRY_MS);
  }
}

function readReply(socket: WireEnd): Promise<Reply> {
  return new Promise((resolve) => {
    let received = Buffer.alloc(0);
    const onClose = (): void => resolve(networkError);
    const onData = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes]);
      if (received.length < HEAD_BYTES || received.length < received.readInt32LE(0)) return;
      socket.off("data", onData).off("close", onClose);
      resolve(BSON.deserialize(received.subarray(HEAD_BYTES)));
    };
    socket.on("data", onData).once("close", onClose);
  });
}

function errorsOf(reply: Reply): readonly Reply[] {
  if (reply.ok !== 1) return [reply];
  if (reply.writeConcernError !== undefined) return [reply.writeConcernError];
  return reply.writeErrors ?? reply.cursor?.firstBatch.filter(({ ok }) => ok === 0) ?? [];
}

function outcomeOf(reply: Reply): Outcome {
  const { n, nModified, value } = reply;
  const errors = errorsOf(reply);
  if (errors.length === 0) return { kind: "done", reply: { n, nModified, value } };
  const texts = errors.map(({ code, errmsg }) => `${code} ${errmsg}`);
  if (errors.some(({ code }) => indefinite.has(code))) return { kind: "unknown", reply: texts };
  const kind = definiteKind(String(texts));
  if (reply.ok !== 1) return { kind, reply: texts };
  return { kind: "partial", reply: texts, ...(n !== undefined && { stored: n }) };
}

function form(send: (pool: Pool, sending: Sending) => Promise<Outcome>): Form {
  return {
    protocol: "mongo",
    async prepare(world) {
      const pool = new Pool(world);
      await pool.send({ hello: 1 });
      return (sending) => send(pool, sending);
    },
  };
}

export function plain(command: Command): Form {
  return form(async (pool) => outcomeOf(await pool.send(command)));
}

export function retryable(command: Command): Form {
  return form(async (pool) => {
    return outcomeOf(await pool.sendWithRetries({ ...command, lsid, txnNumber: 1n }));
  });
}

/** withTransaction(). An abort overtakes the running statement on another connection. */
export function transaction(commands: readonly Command[]): Form {
  const sent = form(async (pool, { aborted }) => {
    for (let count = 1; ; count++) {
      const session = { lsid, txnNumber: BigInt(count), autocommit: false };
      const end = (name: string) => pool.sendWithRetries({ [name]: 1, $db: "admin", ...session });
      const failure = await runStatements(commands, (command) => {
        const abortion = aborted.then((): Reply => ({ ok: 0, errmsg: "Aborted by the client" }));
        return Promise.race([pool.send({ ...command, ...session }), abortion]);
      });
      if (failure !== undefined) await end("abortTransaction");
      const reply = failure ?? (await end("commitTransaction"));
      const isTransient = reply.errorLabels?.includes("TransientTransactionError") === true;
      if (count === TRIES_MAX || !(isTransient || failure === networkError)) {
        const outcome = outcomeOf(reply);
        return failure === undefined ? outcome : { kind: "failed", reply: outcome.reply };
      }
      await pool.pause();
    }
  });
  return { ...sent, canAbort: true };
}

/** Returns the reply to the first statement that fails. */
async function runStatements(
  commands: readonly Command[],
  send: (command: Command) => Promise<Reply>,
): Promise<Reply | undefined> {
  for (const [at, command] of commands.entries()) {
    const reply = await send({ ...command, ...(at === 0 && { startTransaction: true }) });
    if (errorsOf(reply).length > 0) return reply;
  }
  return undefined;
}
