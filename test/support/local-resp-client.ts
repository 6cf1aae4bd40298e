/** A RESP client that dispatches commands without a socket and waits until they are durable. */
import type { Engine } from "../../src/engine/engine.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { ConnectedClient } from "../../src/protocols/resp/client.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { dispatchRespCommand } from "../../src/protocols/resp/dispatch.ts";
import { errorReplyText } from "../../src/protocols/resp/reply-error.ts";
import { ReplyWriter } from "../../src/protocols/resp/reply-writer.ts";
import { RespServerState } from "../../src/protocols/resp/resp-server.ts";
import { readReplies } from "./resp-reader.ts";
import type { Reply } from "./resp-reader.ts";

/** A decoded reply. Errors are strings that start with "-", and null is undefined. */
export type DecodedReply = string | undefined | readonly DecodedReply[];

export class LocalRespClient {
  readonly #client: ConnectedClient;
  readonly #reply = new ReplyWriter();

  constructor(engine: Engine, clock: Clock) {
    const server = new RespServerState({
      engine,
      clock,
      table: commandTable,
      nodeName: "node-1",
      memoryBytes: () => 0,
      onFault: (fault) => {
        throw fault;
      },
    });
    this.#client = new ConnectedClient(server, {
      id: server.clients.nextId(),
      session: engine.openSession(),
      connection: {
        push: () => {},
        whenSent: () => {},
        closeAfterReplies: () => {},
        destroy: () => {},
        isBlocked: () => false,
        waitingBytes: { input: 0, output: 0 },
      },
      remoteAddress: "local:1",
      localAddress: "local:2",
      connectedAt: 0,
      encoder: server.encoder,
    });
  }

  async call(...words: readonly string[]): Promise<DecodedReply> {
    const [name = Buffer.alloc(0), ...args] = words.map((word) => Buffer.from(word, "latin1"));
    const request = { name, args, spec: commandTable.find(name) };
    await dispatchRespCommand(this.#client, request, this.#reply);
    const bytes = this.#reply.take() ?? Buffer.alloc(0);
    try {
      await this.#client.session.settled();
    } catch (error) {
      return `-${errorReplyText(error)}`;
    }
    const [reply] = readReplies(bytes.toString("latin1"));
    if (reply === undefined) throw new Error(`No reply to ${words.join(" ")}`);
    return answerOf(reply);
  }
}

function answerOf(reply: Reply): DecodedReply {
  if (reply.type === "null") return undefined;
  if ("items" in reply) return reply.items.map(answerOf);
  return reply.type === "error" ? `-${reply.text}` : reply.text;
}
