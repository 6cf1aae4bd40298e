/** A minimal MongoDB protocol client that has one command in flight at a time. */
import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { findElement } from "../../src/bson/read.ts";

const OP_MSG = 2013;
/** The size of the OP_MSG header, the flags and the kind byte of the only section. */
const HEAD_BYTES = 21;

export class MongoClient {
  readonly #socket: Socket;
  #received: Buffer = Buffer.alloc(0);
  #answer: ((reply: Buffer) => void) | undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => {
      const { length } = this.#received;
      this.#received = length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
      if (this.#received.length < 4) return;
      if (this.#received.length < this.#received.readInt32LE(0)) return;
      const reply = this.#received.subarray(HEAD_BYTES);
      this.#received = Buffer.alloc(0);
      this.#answer?.(reply);
    });
  }

  static async connect(port: number): Promise<MongoClient> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new MongoClient(socket);
  }

  /** Sends a message from encodeOpMsg() and returns the reply. Throws if the reply is an error. */
  async call(message: Buffer): Promise<Buffer> {
    const reply = await new Promise<Buffer>((resolve) => {
      this.#answer = resolve;
      this.#socket.write(message);
    });
    const ok = findElement(reply, 0, Buffer.from("ok"));
    if (ok === undefined || reply.readDoubleLE(ok.at) !== 1) throw new Error(String(reply));
    return reply;
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Wraps a BSON command, which must include `$db`, in an OP_MSG message. */
export function encodeOpMsg(command: Buffer): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeInt32LE(HEAD_BYTES + command.length, 0);
  head.writeInt32LE(1, 4);
  head.writeInt32LE(OP_MSG, 12);
  return Buffer.concat([head, command]);
}
