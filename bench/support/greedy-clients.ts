/**
 * The cases of the "memory" benchmark: clients that request a lot and read little, or send large
 * requests that are rejected. At scale 1, each would use gigabytes on a server without limits.
 */
import { once } from "node:events";
import { request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { serviceDefinition } from "../../src/protocols/grpc/messages/proto-file.ts";
import { GrpcCaller } from "../../test/support/grpc-caller.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";

const megabyte = 1024 * 1024;
/** The number of 1 MB events per batch, which is close to the request size limit. */
const eventsPerBatch = 20;
const json = { "content-type": "application/json" };

export interface GreedyClient {
  readonly flags: readonly string[];
  /** Prepares the server and returns the function to measure, which returns the server's reply. */
  prepare(server: ServerProcess, scale: number): Promise<() => Promise<string>>;
}

/** Returns a client that subscribes and never reads. */
function sleeper(subscribe: (server: ServerProcess) => Promise<() => void>): GreedyClient {
  return onePartition(async (server, scale) => {
    await publish(server, Math.ceil(1000 * scale));
    return async () => {
      const leave = await subscribe(server);
      await settled(server);
      leave();
      return "";
    };
  });
}

/** Returns a client that reads every event and acknowledges none. */
function hoarder(subscribe: (server: ServerProcess) => Promise<Socket>): GreedyClient {
  return onePartition(async (server, scale) => {
    await publish(server, Math.ceil(1000 * scale));
    return async () => {
      const socket = await subscribe(server);
      let bytes = 0;
      socket.on("data", (chunk: Buffer) => (bytes += chunk.length));
      for (let before = -1; before !== bytes; await sleep(500)) before = bytes;
      socket.destroy();
      return `was sent ${Math.round(bytes / megabyte)} MB`;
    };
  });
}

function onePartition(prepare: GreedyClient["prepare"]): GreedyClient {
  return { flags: ["--partition-count", "1"], prepare };
}

/** Returns a client that posts a body near or above the route's size limit. */
function body(path: string, make: (scale: number) => string): GreedyClient {
  return {
    flags: [],
    async prepare(server, scale) {
      const bytes = Buffer.from(make(scale));
      return async () => {
        const asked = request(server.url(path), { method: "POST", headers: json });
        asked.end(bytes);
        const [answer] = await once(asked, "response");
        return `${answer.statusCode} ${(await text(answer)).slice(0, 150)}`;
      };
    },
  };
}

/** Returns a client that sends RESP data without authenticating. */
function unauthenticatedClient(head: string, bytes: number): GreedyClient {
  return {
    flags: ["--requirepass", "secret"],
    async prepare(server, scale) {
      const chunk = Buffer.alloc(megabyte, "x");
      return async () => {
        const socket = await dial(server, "resp");
        let answer = "";
        socket.on("data", (data: Buffer) => (answer += data.toString()));
        socket.write(head);
        for (let sent = 0; sent < bytes * scale && !socket.destroyed; sent += chunk.length) {
          if (!socket.write(chunk)) await Promise.race([once(socket, "drain"), sleep(1000)]);
        }
        await sleep(100);
        socket.destroy();
        return answer.trim();
      };
    },
  };
}

const subscription = "/api/v1/topics/t/subscribe?credits=100000";

export const greedyClientCases: Readonly<Record<string, GreedyClient>> = {
  "http subscriber asleep": sleeper(async (server) => {
    const socket = await subscribeHttp(server, subscription);
    return () => socket.destroy();
  }),
  "resp subscriber asleep": sleeper(async (server) => {
    const socket = await subscribeResp(server, "EVENT.SUBSCRIBE t CREDITS 100000");
    return () => socket.destroy();
  }),
  "grpc subscriber asleep": sleeper(async ({ ready }) => {
    const session = connectHttp2(`http://${ready.grpc}`);
    const call = session.request(callHeaders("Subscribe"));
    const asked = { topic: "t", partition_id: -1, max_buffer_size: 10_000 };
    call.write(framed(encode("Subscribe", asked)));
    return () => session.destroy();
  }),
  "grpc subscriber without answers": onePartition(async (server, scale) => {
    await publish(server, Math.ceil(1000 * scale));
    return async () => {
      const caller = new GrpcCaller(server.ready.grpc ?? "");
      const call = caller.stream("EventService", "Subscribe");
      let events = 0;
      call.on("data", () => events++).on("error", () => {});
      call.write({ topic: "t", partition_id: -1, max_buffer_size: 10_000, consumer_group: "g" });
      await settled(server);
      caller.close();
      return `was sent ${events} events`;
    };
  }),
  "http subscriber without answers": hoarder((server) => {
    return subscribeHttp(server, `${subscription}&group=g`);
  }),
  "resp subscriber without answers": hoarder((server) => {
    return subscribeResp(server, "EVENT.SUBSCRIBE t GROUP g CREDITS 100000");
  }),
  "groups that were left": onePartition(async (server, scale) => {
    await publish(server, eventsPerBatch);
    return async () => {
      for (let group = 0; group < Math.ceil(120 * scale); group++) {
        const path = `/api/v1/topics/t/subscribe?group=g${group}&credits=1`;
        const socket = await subscribeHttp(server, path);
        socket.on("data", () => {});
        await sleep(20);
        socket.destroy();
      }
      await settled(server);
      return "";
    };
  }),
  "grpc batch of tiny events": grpcCall("PublishBatch", (scale) => {
    return Buffer.alloc(60 * megabyte * scale, Buffer.from([0x0a, 0]));
  }),
  "grpc batch of small events": grpcCall("PublishBatch", (scale) => {
    const events = Array.from({ length: 100_000 * scale }, (_, k) => {
      return { message_id: `${k}`, topic: "t", payload: Buffer.alloc(100) };
    });
    return encode("PublishBatch", { events });
  }),
  "grpc ids of a selector": grpcCall("Cancel", (scale) => {
    return Buffer.alloc(60 * megabyte * scale, Buffer.from([0x12, 1, 0x61]));
  }),
  "resp command of many arguments": respCommand("MSET", 1_000_000),
  "resp command of many keys": respCommand("DEL", 1_000_000),
  "json of tiny parts": body("/api/v1/topics/t/events/batch", (scale) => {
    return `{"events":[${"[],".repeat((31 * megabyte * scale) / 3)}[]]}`;
  }),
  "json payload of tiny parts": body("/api/v1/topics/t/events", (scale) => {
    return `{"id":"a","payload":[${"[],".repeat((7 * megabyte * scale) / 3)}[]]}`;
  }),
  "json with tiny fields": body("/api/v1/topics/t/events/batch", (scale) => {
    const fields = Array.from({ length: 2_000_000 * scale }, (_, k) => `"f${k}":1`);
    return `{"events":[{"id":"a","payload":{${fields.join()}}}]}`;
  }),
  "batch of 10,000 events": body("/api/v1/topics/t/events/batch", (scale) => {
    const payload = "x".repeat(3000);
    const events = Array.from({ length: 10_000 * scale }, (_, k) => ({ id: `${k}`, payload }));
    return JSON.stringify({ events });
  }),
  "json nested deeply": body("/api/v1/topics/t/events", (scale) => {
    const levels = 100_000 * scale;
    return `{"id":"a","payload":${"[".repeat(levels)}${"]".repeat(levels)}}`;
  }),
  "bulk without a password": unauthenticatedClient(
    "*2\r\n$4\r\nAUTH\r\n$500000000\r\n",
    450 * megabyte,
  ),
  "bulk that is too large": unauthenticatedClient(
    "*2\r\n$4\r\nAUTH\r\n$5000000000\r\n",
    450 * megabyte,
  ),
};

function encode(method: string, asked: object): Buffer {
  const definition = serviceDefinition("EventService")[method];
  if (definition === undefined) throw new Error(`No method ${method}`);
  return definition.requestSerialize(asked);
}

function callHeaders(method: string): OutgoingHttpHeaders {
  const path = `/cronos_db.EventService/${method}`;
  const headers = { "content-type": "application/grpc", te: "trailers" };
  return { ":method": "POST", ":path": path, ...headers };
}

/** Wraps a message in an uncompressed gRPC frame. */
function framed(message: Buffer): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Returns a client that calls an EventService method with arbitrary bytes. */
function grpcCall(method: string, make: (scale: number) => Buffer): GreedyClient {
  return {
    flags: [],
    async prepare({ ready }, scale) {
      const bytes = framed(make(scale));
      return async () => {
        const session = connectHttp2(`http://${ready.grpc}`);
        const call = session.request(callHeaders(method));
        let headers: IncomingHttpHeaders = {};
        // A call that failed has its status in the first headers.
        call.on("response", (first) => (headers = first));
        call.on("trailers", (last: IncomingHttpHeaders) => (headers = last));
        call.on("error", () => {});
        call.resume().end(bytes);
        await once(call, "close");
        session.destroy();
        return `status ${headers["grpc-status"]} ${headers["grpc-message"] ?? ""}`.slice(0, 150);
      };
    },
  };
}

function respCommand(name: string, count: number): GreedyClient {
  return {
    flags: [],
    async prepare(server, scale) {
      const length = Math.floor((count * scale) / 2) * 2;
      const args = Array.from({ length }, (_, k) => `$7\r\n${1_000_000 + k}\r\n`);
      const bytes = Buffer.from(`*${length + 1}\r\n$${name.length}\r\n${name}\r\n${args.join("")}`);
      return async () => {
        const socket = await dial(server, "resp");
        socket.write(bytes);
        const [answer] = (await once(socket, "data")) as [Buffer];
        socket.destroy();
        return answer.toString().trim().slice(0, 150);
      };
    },
  };
}

async function publish(server: ServerProcess, events: number): Promise<void> {
  const payload = "x".repeat(megabyte);
  for (let at = 0; at < events; at += eventsPerBatch) {
    const batch = Array.from({ length: eventsPerBatch }, (_, k) => ({ id: `${at + k}`, payload }));
    const answer = await fetch(server.url("/api/v1/topics/t/events/batch"), {
      method: "POST",
      headers: json,
      body: JSON.stringify({ events: batch }),
    });
    if (!answer.ok) throw new Error(`Publishing was answered ${answer.status}`);
    await answer.arrayBuffer();
  }
}

/** Waits until the server has nothing to do. */
async function settled(server: ServerProcess): Promise<void> {
  for (let before = ""; ; await sleep(500)) {
    const stats = await (await fetch(server.url("/api/v1/stats"))).text();
    if (stats === before) return;
    before = stats;
  }
}

async function subscribeHttp(server: ServerProcess, path: string): Promise<Socket> {
  const socket = await dial(server, "http");
  socket.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
  return socket;
}

async function subscribeResp(server: ServerProcess, command: string): Promise<Socket> {
  const socket = await dial(server, "resp");
  socket.write(`${command}\r\n`);
  return socket;
}

/** Opens a connection that reads nothing until a "data" listener is added. */
async function dial({ ready }: ServerProcess, listener: "http" | "resp"): Promise<Socket> {
  const port = Number(ready[listener]?.split(":").at(-1));
  const socket = connect({ port, host: "127.0.0.1" });
  socket.on("error", () => {});
  await once(socket, "connect");
  return socket;
}
