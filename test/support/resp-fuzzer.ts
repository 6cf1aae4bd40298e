/**
 * Fuzzes all commands with random and mutated requests, without a socket. Nothing may crash or
 * hang, every reply must be well formed, and memory must stay bounded.
 */
import { open } from "../../src/engine/open/open.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { ConnectedClient } from "../../src/protocols/resp/client.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { dispatchRespCommand } from "../../src/protocols/resp/dispatch.ts";
import { ProtocolError, RequestParser } from "../../src/protocols/resp/parser.ts";
import { SharedReplyBuffer, ReplyWriter } from "../../src/protocols/resp/reply-writer.ts";
import { RespServerState } from "../../src/protocols/resp/resp-server.ts";
import { encodeRespRequest } from "./resp-connection.ts";
import { readReplies } from "./resp-reader.ts";

/** The database is replaced after this many inputs, to bound its size. */
const INPUTS_PER_DATABASE = 20_000;
/** The fuzzer yields to the event loop after this many inputs. */
const INPUTS_PER_TURN = 200;

/** The bytes that have a special meaning in RESP. */
const special = "\r\n$*-0123456789\"'";

const words = [
  "",
  "a",
  "b",
  "k1",
  "*",
  "[a-",
  "\\",
  "0",
  "1",
  "-1",
  "3",
  "1.5",
  "nan",
  "9223372036854775807",
  "99999999999999999999",
  "ON",
  "OFF",
  "GET",
  "SET",
  "LIST",
  "INFO",
  "ID",
  "MATCH",
  "COUNT",
  "EX",
  "PX",
  "NX",
  "XX",
  "TYPE",
  "LIMIT",
  "REVERSE",
  "AUTH",
  "SETNAME",
  "\xff\x00",
  "a\r\nb",
];

/** Runs the given number of random inputs. On failure, the error includes the input's bytes. */
export async function fuzzResp(seed: number, inputs: number): Promise<void> {
  const random = new SeededRandom(seed);
  const pick = (count: number): number => Math.floor(random.next() * count);
  for (let done = 0; done < inputs; done += INPUTS_PER_DATABASE) {
    const engine = await open(":memory:", { warn: () => {} });
    const faults: unknown[] = [];
    const server = new RespServerState({
      engine,
      clock: new RealClock(),
      table: commandTable,
      nodeName: "node-1",
      memoryBytes: () => 0,
      onFault: (fault) => faults.push(fault),
    });
    const count = Math.min(INPUTS_PER_DATABASE, inputs - done);
    for (let input = 0; input < count; input++) {
      const bytes = makeInput(pick);
      try {
        feed(server, bytes, pick);
        if (faults.length > 0) throw faults[0];
      } catch (error) {
        throw new Error(`Input ${JSON.stringify(bytes.toString("latin1"))}`, { cause: error });
      }
      if (input % INPUTS_PER_TURN === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await engine.close();
  }
}

type Pick = (count: number) => number;

function makeInput(pick: Pick): Buffer {
  const commands = Array.from({ length: 1 + pick(4) }, () => makeCommand(pick));
  const bytes = Buffer.from(commands.join(""), "latin1");
  return pick(2) === 0 ? bytes : mutate(bytes, pick);
}

const names = [...commandTable.all].map(({ name }) => name);
const seconds = [...commandTable.all].flatMap(({ subcommands }) => {
  return subcommands?.map(({ name }) => name) ?? [];
});

function makeCommand(pick: Pick): string {
  const name = names[pick(names.length)] ?? "";
  const args = Array.from({ length: pick(6) }, () => {
    const choices = pick(8) === 0 ? seconds : words;
    return choices[pick(choices.length)] ?? "";
  });
  return pick(6) === 0 ? `${[name, ...args].join(" ")}\r\n` : encodeRespRequest([name, ...args]);
}

/** Inserts, replaces, removes or duplicates some bytes, or truncates the input. */
function mutate(bytes: Buffer, pick: Pick): Buffer {
  let result = bytes;
  for (let times = 1 + pick(4); times > 0; times--) {
    const at = pick(result.length + 1);
    const before = result.subarray(0, at);
    const after = result.subarray(at);
    const byte = Buffer.of(pick(3) === 0 ? pick(256) : special.charCodeAt(pick(special.length)));
    const choices = [
      () => Buffer.concat([before, byte, after]),
      () => Buffer.concat([before, byte, after.subarray(1)]),
      () => Buffer.concat([before, after.subarray(1 + pick(8))]),
      () => Buffer.concat([before, after.subarray(0, pick(20)), after]),
      () => before,
    ];
    result = choices[pick(choices.length)]?.() ?? result;
  }
  return result;
}

/** Feeds the bytes to a new connection in random chunks and checks that the replies parse. */
function feed(server: RespServerState, bytes: Buffer, pick: Pick): void {
  const pushed: Buffer[] = [];
  let isOpen = true;
  const close = (): void => {
    isOpen = false;
  };
  const client = new ConnectedClient(server, {
    id: server.clients.nextId(),
    session: server.engine.openSession(),
    connection: {
      push: (message) => pushed.push(message),
      whenSent: () => {},
      closeAfterReplies: close,
      destroy: close,
      isBlocked: () => false,
      waitingBytes: { input: 0, output: 0 },
    },
    remoteAddress: "fuzz:1",
    localAddress: "fuzz:2",
    connectedAt: 0,
    encoder: server.encoder,
  });
  server.add(client);
  const parser = new RequestParser();
  const reply = new ReplyWriter(new SharedReplyBuffer());
  try {
    for (let at = 0; at < bytes.length && isOpen;) {
      const size = 1 + pick(40);
      parser.push(bytes.subarray(at, at + size));
      at += size;
      while (isOpen && parser.next()) {
        const { name, args } = parser;
        const done = dispatchRespCommand(
          client,
          { name, args, spec: server.table.find(name) },
          reply,
        );
        // The command is blocked, so a real connection would not run any further commands.
        if (done !== undefined) isOpen = false;
      }
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
  } finally {
    server.remove(client);
  }
  readReplies((reply.take() ?? Buffer.alloc(0)).toString("latin1"));
  readReplies(Buffer.concat(pushed).toString("latin1"));
}
