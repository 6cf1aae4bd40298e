/**
 * A MongoDB listener on an in-memory database, and raw connections that can send messages which no
 * driver would produce.
 */
import { connect } from "node:net";
import type { Socket } from "node:net";
import type { TestContext } from "node:test";
import { int32At, readDocument } from "../../src/bson/read.ts";
import type { BsonDocument, BsonValue } from "../../src/bson/types.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { listenMongo } from "../../src/protocols/mongo/listen.ts";
import type { MongoListenOptions } from "../../src/protocols/mongo/listen.ts";
import { documentOf, toPlain } from "./documents-fixture.ts";
import { openEngineWithTestLayout } from "./layout-engine.ts";

const HEADER_BYTES = 16;

type Fields = Readonly<Record<string, BsonValue>>;

/** Builds a BSON document from the given fields. */
export function bson(fields: Fields): BsonDocument {
  return new Map(Object.entries(fields));
}

/** Encodes an OP_MSG message from a command or from raw section bytes. */
export function opMsg(sections: Fields | Buffer, flags = 0): Buffer {
  const body = Buffer.isBuffer(sections)
    ? sections
    : Buffer.concat([Buffer.from([0]), encodeDocument(bson(sections))]);
  const head = Buffer.alloc(HEADER_BYTES + 4);
  head.writeInt32LE(head.length + body.length, 0);
  head.writeInt32LE(7, 4);
  head.writeInt32LE(2013, 12);
  head.writeUInt32LE(flags, HEADER_BYTES);
  return Buffer.concat([head, body]);
}

export class MongoSocket {
  readonly #socket: Socket;
  #received = Buffer.alloc(0);
  #isClosed = false;
  #wake: () => void = () => {};

  constructor(port: number) {
    this.#socket = connect(port, "127.0.0.1");
    this.#socket.on("error", () => {});
    this.#socket.on("data", (chunk: Buffer) => {
      this.#received = Buffer.concat([this.#received, chunk]);
      this.#wake();
    });
    this.#socket.on("close", () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  send(bytes: Buffer): void {
    this.#socket.write(bytes);
  }

  /** Returns the next message, or undefined if the server has closed the connection. */
  async message(): Promise<Buffer | undefined> {
    for (;;) {
      const length = this.#received.length < 4 ? Infinity : int32At(this.#received, 0);
      if (this.#received.length >= length) {
        const message = this.#received.subarray(0, length);
        this.#received = this.#received.subarray(length);
        return message;
      }
      if (this.#isClosed) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Sends a command and returns its reply. */
  async ask(command: Fields): Promise<Readonly<Record<string, BsonValue>> | undefined> {
    this.send(opMsg({ ...command, $db: command["$db"] ?? "test" }));
    const message = await this.message();
    return message && Object.fromEntries(readDocument(message, HEADER_BYTES + 5));
  }

  close(): void {
    this.#socket.destroy();
  }
}

export async function mongoFixture(options: Partial<MongoListenOptions> = {}) {
  const clock = new RealClock();
  const { engine, log } = await openEngineWithTestLayout(clock);
  const faults: unknown[] = [];
  const listener = await listenMongo({
    host: "127.0.0.1",
    port: 0,
    clock,
    engine,
    commands: mongoCommands,
    memoryBytes: () => 0,
    onFault: (fault) => faults.push(fault),
    ...options,
  });
  return {
    engine,
    log,
    faults,
    server: listener.server,
    port: listener.port,
    connect: () => new MongoSocket(listener.port),
    async close() {
      log.release();
      await listener.close();
      await engine.close();
    },
  };
}

type Plain = Readonly<Record<string, unknown>>;

/** Starts a database for one test and returns a function that runs plain-object commands. */
export async function mongoCommandRunner(
  t: TestContext,
): Promise<(command: Plain) => Promise<Plain>> {
  const fixture = await mongoFixture();
  const socket = fixture.connect();
  t.after(() => {
    socket.close();
    return fixture.close();
  });
  return async (command) => {
    const answer = await socket.ask(Object.fromEntries(documentOf(command)));
    return toPlain(bson(answer ?? {})) as Plain;
  };
}
